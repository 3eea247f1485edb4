package acl

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/coordinatord/coordinatord/test/testca"
	"github.com/coordinatord/coordinatord/wire/krframe"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// strict is a daemon with default settings beside a Kafka with SASL_SSL and ACLs, which also demands a certificate.
type strict struct {
	*testbed.Bed
	authority *testca.Authority
}

// TestDefaultsAreAsStrictAsKafka tries to get through the daemon what Kafka refuses.
func TestDefaultsAreAsStrictAsKafka(t *testing.T) {
	if testing.Short() {
		t.Skip("it needs a Kafka of its own; make interop-acl runs it")
	}
	authority, err := testca.New(t.TempDir())
	require.NoError(t, err)
	broker, err := authority.Issue("kafka")
	require.NoError(t, err)
	pair, err := authority.Issue(gateway)
	require.NoError(t, err)
	cluster := testbed.StartWithACLs(t, realkafka.Options{Heap: "512m", Keystore: broker.Both, Properties: map[string]string{
		"listener.name.encrypted.ssl.client.auth":         "required",
		"listener.name.encrypted.ssl.truststore.type":     "PEM",
		"listener.name.encrypted.ssl.truststore.location": authority.File,
	}}, gateway, "reader", "denied", "bound", "nobody")
	for _, kind := range []kmsg.ACLResourceType{topic, group} {
		testbed.Allow(t, cluster, gateway, kmsg.ACLOperationAll, kind, "*")
	}
	s := strict{authority: authority, Bed: testbed.Start(t, testbed.Options{
		Kafka: cluster, Name: orders, User: super, DaemonUser: gateway, Authority: authority,
		Args: []string{"--kafka-tls-cert", pair.Cert, "--kafka-tls-key", pair.Key},
	})}
	run := func(name string, part func(strict, *testing.T)) {
		t.Run(name, func(t *testing.T) {
			bed := *s.Bed
			bed.T = t
			part(strict{&bed, authority}, t)
		})
	}
	run("ports", strict.ports)
	run("a revoked READ", strict.revokedRead)
	run("ACLs by host", strict.hosts)
}

// run runs serve or check with the daemon's settings and some changes. A daemon that starts finds its ports taken.
func (s strict) run(t *testing.T, command string, changes ...string) string {
	n := s.Daemons.Nodes[0]
	args := slices.Concat([]string{command}, n.Args[1:], []string{"--data-dir", t.TempDir()}, changes)
	out, _ := exec.CommandContext(t.Context(), n.Bin, args...).CombinedOutput()
	return string(out)
}

func (s strict) ports(t *testing.T) {
	n := s.Daemons.Nodes[0]
	everywhere := func(addr string) string { return addr[strings.LastIndex(addr, ":"):] }
	for remedy, flags := range map[string][]string{
		"set --http-token-file":          {"--http", everywhere(n.HTTP)},
		"set --tls-client-auth required": {"--listen", everywhere(n.Bootstrap)},
		"set --tls-cert and --tls-key":   {"--listen", everywhere(n.Bootstrap), "--tls-cert", "", "--tls-key", ""},
	} {
		assert.Contains(t, s.run(t, "serve", flags...), remedy)
		assert.Regexp(t, "WRONG The daemon will not start: .*"+remedy, s.run(t, "check", flags...))
	}
}

// through returns a client of the daemon that connects from an address on loopback.
func (s strict) through(t *testing.T, user, from string, options ...kgo.Opt) *kgo.Client {
	dialer := tls.Dialer{NetDialer: &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}, Config: s.authority.Client()}
	return testbed.NewClient(t, s.Daemons.Bootstrap(), append(options, testbed.Login(user), kgo.Dialer(dialer.DialContext))...)
}

func (s strict) setRules(t *testing.T, users ...user) {
	resp, err := as(t, s.Kafka.Bootstrap(), super).ask(acls(users))
	require.NoError(t, err)
	for _, r := range resp.(*kmsg.CreateACLsResponse).Results {
		require.Zero(t, r.ErrorCode)
	}
}

// A tally counts what the consumers of one kind get.
type tally struct {
	records atomic.Int32
	onLanes atomic.Int32 // of these, the records whose partition number is a lane's
	late    atomic.Int32 // those with the value "late"
	denials atomic.Int32
}

func (c *tally) follow(t *testing.T, client *kgo.Client) {
	var done sync.WaitGroup
	t.Cleanup(done.Wait)
	done.Go(func() {
		for t.Context().Err() == nil {
			fetches := client.PollFetches(t.Context())
			for r := range fetches.RecordsAll() {
				c.records.Add(1)
				if r.Topic == orders && r.Partition > 0 {
					c.onLanes.Add(1)
				}
				if string(r.Value) == "late" {
					c.late.Add(1)
				}
			}
			if errors.Is(fetches.Err(), kerr.TopicAuthorizationFailed) {
				c.denials.Add(1)
			}
		}
	})
}

func (s strict) write(value string) {
	var records []*kgo.Record
	for key := range 20 {
		records = append(records, kgo.KeyStringRecord(fmt.Sprint("key-", key), value))
	}
	s.Produce(s.Direct, records)
}

// revokedRead takes READ from a user who reads lanes, a view and a filtered partition, and writes records from 3 s later on.
func (s strict) revokedRead(t *testing.T) {
	s.setRules(t, user{"reader", []rule{{topic, orders, literal, kmsg.ACLOperationRead, false, ""}, {group, own, literal, kmsg.ACLOperationRead, false, ""}}})
	s.Command(t, "views", "create", orders+".x2", "--of", orders, "--factor", "2")
	s.Command(t, "lanes", "enable", own)
	half, _ := krframe.FitRack(&krframe.Filter{Topics: []krframe.FilterTopic{{
		Topic: orders, Partitions: []krframe.FilterPartition{{Ranges: []keyrange.Range{{Hi: 1 << 31}}}},
	}}})
	member := []kgo.Opt{kgo.ConsumeTopics(orders), kgo.ConsumerGroup(own), kgo.ClientID(own), kgo.AutoCommitInterval(100 * time.Millisecond), kgo.HeartbeatInterval(200 * time.Millisecond)}
	tallies := map[string]*tally{}
	for name, consumers := range map[string][][]kgo.Opt{
		"lanes": {member, member}, "a view": {{kgo.ConsumeTopics(orders + ".x2")}}, "a filter": {{kgo.ConsumeTopics(orders), kgo.Rack(half)}},
	} {
		tallies[name] = new(tally)
		for _, options := range consumers {
			tallies[name].follow(t, s.through(t, "reader", "127.0.0.1", slices.Concat(options, []kgo.Opt{kgo.FetchMaxWait(500 * time.Millisecond)})...))
		}
	}
	lab.Await(t, func(a *lab.Attempt) {
		s.write("early")
		require.NotZero(a, tallies["lanes"].onLanes.Load())
		require.NotZero(a, tallies["a view"].records.Load())
		require.NotZero(a, s.Metric("coordinatord_fetch_filtered_bytes_total"))
	})

	s.setRules(t, user{"reader", []rule{{topic, orders, literal, kmsg.ACLOperationRead, true, ""}}})
	revoked := time.Now()
	denied := map[string]time.Duration{}
	lab.Await(t, func(a *lab.Attempt) {
		if time.Since(revoked) > 3*time.Second {
			s.write("late")
		}
		for name, c := range tallies {
			if denied[name] == 0 && c.denials.Load() > 0 {
				denied[name] = time.Since(revoked)
			}
		}
		require.Len(a, denied, len(tallies))
		require.Greater(a, time.Since(revoked), 4*time.Second)
	})
	t.Log("denied after", denied)
	for name, c := range tallies {
		assert.Zero(t, c.late.Load(), "records on %s", name)
	}
}

// hosts has clients at 127.0.0.2 and 127.0.0.3. Kafka sees the daemon at 127.0.0.1.
func (s strict) hosts(t *testing.T) {
	reads := func(deny bool, host string) rule {
		return rule{topic, orders, literal, kmsg.ACLOperationRead, deny, host}
	}
	ends := func(client *kgo.Client) error {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := kadm.NewClient(client).ListEndOffsets(ctx, orders)
		return err
	}
	s.setRules(t, user{"denied", []rule{reads(false, "")}})
	running := s.through(t, "denied", "127.0.0.2")
	lab.Await(t, func(a *lab.Attempt) { require.NoError(a, ends(running)) })

	s.setRules(t,
		user{"denied", []rule{reads(true, "127.0.0.2")}},
		user{"bound", []rule{reads(false, "127.0.0.1"), reads(false, "127.0.0.3")}},
		user{"*", []rule{{topic, payments, literal, kmsg.ACLOperationRead, false, "127.0.0.9"}}}) // it concerns no client here, nor the daemon
	lab.Await(t, func(a *lab.Attempt) { require.ErrorIs(a, ends(running), kerr.SaslAuthenticationFailed) })
	require.ErrorContains(t, ends(s.through(t, "denied", "127.0.0.2")), "DENY User:denied READ on the TOPIC "+orders+" from 127.0.0.2")
	require.ErrorContains(t, ends(s.through(t, "bound", "127.0.0.2")), "ALLOW User:bound READ on the TOPIC "+orders+" from 127.0.0.1")
	for _, name := range []string{"denied", "bound", super} {
		lab.Await(t, func(a *lab.Attempt) { require.NoError(a, ends(s.through(t, name, "127.0.0.3")), name) })
	}
	groups, err := s.Admin().ListGroups(t.Context())
	require.NoError(t, err)
	require.NotContains(t, strings.Join(groups.Groups(), " "), "coordinatord-address-")

	require.Contains(t, s.run(t, "check"), "note  Some ACLs name a host (4)")
	require.Contains(t, s.run(t, "check", "--assume-no-host-acls"), "WRONG Clients can get around")
	testbed.Allow(t, s.Kafka, "reader", kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeCluster, "kafka-cluster")
	lab.Await(t, func(a *lab.Attempt) {
		require.Regexp(a, "WRONG Clients will be refused: .*coordinatord-address-", s.run(t, "check", "--kafka-sasl-username=reader", "--kafka-sasl-password=reader"))
	})
	blind := []string{"--kafka-sasl-username=nobody", "--kafka-sasl-password=nobody", "--http="}
	const remedy = "grant its user DESCRIBE on the cluster, or set --assume-no-host-acls"
	require.Regexp(t, "WRONG The daemon will not start: .*"+remedy, s.run(t, "check", blind...))
	require.Contains(t, s.run(t, "serve", blind...), remedy)
}
