package scale

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// footprint describes the application's topics and inputs at Kafka: names, sizes and configs, and the tombstones of a store that writes none.
func (a *application) footprint() (lines []string) {
	topics, err := a.Admin().ListTopics(a.T.Context())
	require.NoError(a.T, err)
	names := slices.DeleteFunc(topics.Names(), func(name string) bool {
		return !strings.Contains(name, a.id) && !strings.HasPrefix(name+"-", a.Topic+"-")
	})
	configs, err := a.Admin().DescribeTopicConfigs(a.T.Context(), names...)
	require.NoError(a.T, err)
	for _, topic := range configs {
		lines = append(lines, fmt.Sprint(topic.Name, " has partitions: ", len(topics[topic.Name].Partitions)))
		for _, c := range topic.Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				lines = append(lines, fmt.Sprint(topic.Name, " has ", c.Key, "=", c.MaybeValue()))
			}
		}
	}
	slices.Sort(lines)
	changelog := a.changelogs()[0]
	if !topics.Has(changelog) { // the store has its logging disabled
		return lines
	}
	tombstones := slices.DeleteFunc(a.readAll(a.EndOffsets(changelog)), func(r *kgo.Record) bool { return r.Value != nil })
	return append(lines, fmt.Sprint("tombstones: ", len(tombstones)))
}

// changesNothing requires that Kafka is the same after f, and that the application's instances run on without a rebalance.
func (a *application) changesNothing(f func()) {
	a.T.Helper()
	rebalances := func() (n int) {
		for _, i := range a.instances {
			n += i.rebalances()
		}
		return n
	}
	footprint, before := a.footprint(), rebalances()
	f()
	require.Equal(a.T, footprint, a.footprint())
	if len(a.instances) > 0 {
		a.advances()
	}
	require.Equal(a.T, before, rebalances(), "rebalances")
}

// refuses requires that a command fails with a reason that matches a regular expression, and changes nothing.
func (a *application) refuses(reason string, args ...string) {
	a.T.Helper()
	a.changesNothing(func() {
		out, err := a.Try(args...)
		require.EqualError(a.T, err, "exit status 1", "%q: %s", args, out)
		message := out[max(0, strings.LastIndex("\n"+out, "\ncoordinatord")):] // without the report before it
		assert.Regexp(a.T, reason, message)
		a.note("%s", message)
	})
}

// Applications that cannot be scaled without further flags share their daemons and inputs.
func TestRefusedApplications(t *testing.T) {
	t.Parallel()
	shared := newRow(t, count, testbed.Options{})
	shared.load.pause()
	shared.load.addJoinedInputs()
	shared.load.resume()
	for n, tt := range []struct {
		name, setting string
		clients       []client
		reason        string
	}{
		{"composite keys", "extra=composite-keys", protocols, `seen.* (keyed|divided by key).*--store-key seen=`},
		{"fixed repartition", "extra=fixed-repartition", []client{streamsProtocol}, `repartition topic .*fixed.*--repartition fixed=keep`},
		{"fixed repartition", "extra=fixed-repartition", []client{classic}, `repartition topic .*fixed.*group.protocol=streams`},
		{"versioned store", "extra=versioned", []client{streamsProtocol}, `versioned.*--store versions=keep`},
		{"versioned store", "extra=versioned", []client{classic}, `versioned.*group.protocol=streams`},
		{"input as changelog", "extra=table topology.optimization=all", protocols, `changelog`},
		{"client id", "client.id=till", protocols, `client.id`},
		{"old assignor", "upgrade.from=1.1", []client{classic39}, `version`},
		{"at Kafka", "bootstrap.servers=" + shared.Kafka.Bootstrap(), protocols, `Kafka`},
	} {
		for _, c := range tt.clients {
			t.Run(tt.name+"/"+string(c), func(t *testing.T) {
				r, bed := *shared, *shared.Bed
				r.Bed, bed.T = &bed, t
				a := r.application(fmt.Sprint("refused", n, ".", c), c, append(strings.Fields(tt.setting), steady)...).run(1)
				a.refuses(tt.reason, a.scaleArgs(2)...)
			})
		}
	}
}

// One application is refused for each circumstance in turn, and scaled once that is over.
func TestRefusedCircumstances(t *testing.T) {
	forEach(t, protocols, func(t *testing.T, c client) {
		a := newRow(t, count, testbed.Options{Daemons: 3}).application("count", c, steady).run(1)
		a.changesNothing(func() { require.Contains(t, a.Must(a.scaleArgs(2, "--dry-run")...), "counts") })
		if c == classic {
			for _, flag := range []string{"--topology", "--repartition"} {
				a.refuses(flag, a.scaleArgsWithout(flag)...)
			}
		}

		other := "other-" + a.Topic
		consumer := testbed.NewClient(t, a.Daemons.Bootstrap(), kgo.ClientID("till-StreamThread-1-consumer"), kgo.ConsumerGroup(other), kgo.ConsumeTopics(a.Topic))
		require.NoError(t, consumer.PollFetches(t.Context()).Err())
		a.refuses(other, a.scaleArgs(2, "--client-id=till")...)
		alike := testbed.NewDescription(t)
		require.NoError(t, os.WriteFile(string(alike), []byte("Sub-topology: 0 Source: in (topics: ["+a.Topic+"]) --> none"), 0o600))
		a.refuses("Kafka Streams", "streams", "scale", other, "--factor=2", alike.Flag(), "--client-id=till")
		consumer.Close()

		leader, err := a.Daemons.Leader(t.Context())
		require.NoError(t, err)
		daemon := a.Daemons.Others(leader)[0]
		require.NoError(t, daemon.Stop())
		a.runsWith(partitions)
		a.refuses("daemon", a.scaleArgs(2)...)
		require.NoError(t, a.Daemons.Start(t.Context(), daemon))

		a.grows(2)
		a.refuses("multiple", a.scaleArgs(3)...)
		a.changesNothing(func() { a.scale(2) })
		a.ends()
	})
}

// An operator who lacks any one of the documented rights is refused before anything changes.
func TestRefusedByACLs(t *testing.T) {
	t.Parallel()
	const admin, operator = "admin", "operator"
	o := kafkaOptions(1)
	o.SASL = &realkafka.SASL{Users: map[string]string{admin: admin, operator: operator}}
	o.Properties["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	o.Properties["super.users"] = "User:" + admin + ";User:ANONYMOUS" // the broker does not log in to itself
	a := newRow(t, count, testbed.Options{Kafka: testbed.StartKafka(t, o), Daemons: 1, User: admin}).application("count", streamsProtocol, steady).run(1)
	a.flags = append(a.flags, "--kafka-security-protocol=SASL_PLAINTEXT", "--kafka-sasl-mechanism=PLAIN", "--kafka-sasl-username="+operator, "--kafka-sasl-password="+operator)
	allow := func(op kadm.ACLOperation) *kadm.ACLBuilder {
		return kadm.NewACLs().Allow("User:" + operator).AllowHosts("*").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(op)
	}
	rights := []*kadm.ACLBuilder{
		allow(kadm.OpAlterConfigs).Groups(a.id), allow(kadm.OpWrite).TransactionalIDs(a.id),
		allow(kadm.OpRead).Topics(a.Topic), allow(kadm.OpDescribeConfigs).Topics(a.Topic),
	}
	for _, op := range []kadm.ACLOperation{kadm.OpRead, kadm.OpWrite, kadm.OpCreate, kadm.OpAlter, kadm.OpAlterConfigs} {
		rights = append(rights, allow(op).Topics(a.id))
	}
	for _, right := range append(rights, allow(kadm.OpRead).Groups(a.id)) {
		a.setRight(right, true)
	}
	for _, right := range rights {
		a.setRight(right, false)
		a.refuses("(?i)authoriz|right|permission", a.scaleArgs(2)...)
		a.setRight(right, true)
	}
	a.grows(2)
	a.ends()
}

func (r *row) setRight(right *kadm.ACLBuilder, granted bool) {
	var err error
	if granted {
		_, err = r.Admin().CreateACLs(r.T.Context(), right)
	} else {
		_, err = r.Admin().DeleteACLs(r.T.Context(), right)
	}
	require.NoError(r.T, err)
	r.Until("the broker knows the ACL", func() error {
		found, err := r.Admin().DescribeACLs(r.T.Context(), right)
		require.NoError(r.T, err)
		return errors.Join(found[0].Err, unless(len(found[0].Described) > 0 == granted, "it has %+v", found))
	})
}
