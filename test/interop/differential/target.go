package differential

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Profile is one set of broker settings; the daemon in front of that broker gets the same.
type Profile string

const (
	// Plain has no initial rebalance delay, sessions from 100 ms to 60 s and at most four members in a group.
	Plain Profile = "plain"
	// Unguarded is like Plain, but the daemon gives its groups no guard member.
	Unguarded Profile = "unguarded"
	// Fresh is like Plain, but Kafka has no __consumer_offsets when the daemon starts.
	Fresh Profile = "fresh"
	// Restart is like Plain; in the middle of its sequences both sides are stopped in order and started again.
	Restart Profile = "restart"
	// Slow has an initial rebalance delay and a frequent sweep of expired offsets. In it alone both sides keep
	// their own defaults for the intervals of consumer groups and streams groups, and for warm-ups.
	Slow Profile = "slow"
)

// migrationPolicies spreads the values of group.consumer.migration.policy over the profiles, so that none needs a broker of its own.
var migrationPolicies = map[Profile]string{Plain: "bidirectional", Unguarded: "bidirectional", Fresh: "downgrade", Slow: "upgrade", Restart: "disabled"}

// The settings that sequences rely on.
const (
	minSession      = 100
	maxSession      = 60000
	consumerSession = 300000
	maxMembers      = 4
	maxConsumers    = 5
	maxThreads      = 8
	initialDelay    = 2 * time.Second
	sweepEvery      = time.Second
)

// Settings are a profile's group settings, by Kafka's names.
func (p Profile) Settings() map[string]string {
	s := map[string]string{
		"group.min.session.timeout.ms":        strconv.Itoa(minSession),
		"group.max.session.timeout.ms":        strconv.Itoa(maxSession),
		"group.initial.rebalance.delay.ms":    "0",
		"group.max.size":                      strconv.Itoa(maxMembers),
		"offsets.retention.check.interval.ms": "600000",
		"offsets.retention.minutes":           "10080",
		"group.consumer.session.timeout.ms":   strconv.Itoa(consumerSession),
		"group.streams.session.timeout.ms":    strconv.Itoa(consumerSession),
		"group.consumer.migration.policy":     migrationPolicies[p],
	}
	if p == Slow {
		s["group.initial.rebalance.delay.ms"] = strconv.Itoa(int(initialDelay.Milliseconds()))
		s["offsets.retention.check.interval.ms"] = strconv.Itoa(int(sweepEvery.Milliseconds()))
		s["offsets.retention.minutes"] = "1"
		s["group.consumer.max.size"] = "2"
	} else {
		s["group.consumer.max.size"] = strconv.Itoa(maxConsumers)
		s["group.consumer.heartbeat.interval.ms"] = "5000"
		s["group.consumer.assignment.interval.ms"] = "0"
		s["group.streams.max.size"] = strconv.Itoa(maxThreads)
		s["group.streams.heartbeat.interval.ms"] = "5000"
		s["group.streams.task.offset.interval.ms"] = "60000"
		s["group.streams.assignment.interval.ms"] = "0"
		s["group.streams.initial.rebalance.delay.ms"] = "0"
		s["group.streams.num.warmup.replicas"] = "0"
	}
	return s
}

// flags are the settings as the daemon's command line has them.
func (p Profile) flags() []string {
	settings := p.Settings()
	var out []string
	for _, n := range slices.Sorted(maps.Keys(settings)) {
		out = append(out, "--"+n+"="+settings[n])
	}
	if p == Unguarded {
		out = append(out, "--mirror-offsets=false")
	}
	if p != Slow {
		out = append(out, "--group.consumer.rebalance.heartbeat.interval.ms=0", "--group.consumer.static.rejoin.enable=false",
			"--group.streams.rebalance.heartbeat.interval.ms=0")
	}
	return out
}

// A Target is what sequences are played against: the coordinator of one profile.
type Target struct {
	Name   string
	Daemon bool
	// Host and Port are what FindCoordinator names, and where sequences connect.
	Host string
	Port int32
	// Bootstrap is the address that clients are given first.
	Bootstrap string
	// Broker is the real broker behind it.
	Broker string
	// Topics are the ids of the topics that every sequence may use.
	Topics map[string][16]byte
	// ClusterID is the broker's cluster.id.
	ClusterID string
	// Restart is what restarts the target, in the profile of that name.
	Restart *restart
	// Unanswered is how many questions of the daemon about topics and groups its broker did not answer in time; nil for a broker.
	// The count is read at or after the given time.
	Unanswered func(earliest time.Time) int64
	// Side tells the two targets of a run apart in group names.
	Side string
	// earlyProducer has committed a transaction before __consumer_offsets existed, in the profile Fresh.
	earlyProducer int64
}

// Addr is where the coordinator listens.
func (t *Target) Addr() string { return net.JoinHostPort(t.Host, strconv.Itoa(int(t.Port))) }

// topicPartitions are the topics that exist before the first sequence.
var topicPartitions = map[string]int32{"orders": 4, "extra": 2, "clicks": 6, "pair-changelog": 2}

// startKafka starts the broker of a profile, with its topics.
func startKafka(ctx context.Context, p Profile) (*realkafka.Cluster, *Target, error) {
	props := p.Settings()
	props["offsets.topic.num.partitions"] = strconv.Itoa(offsetsPartitions)
	props["transaction.abort.timed.out.transaction.cleanup.interval.ms"] = "500"
	for _, prefix := range []string{"group.consumer.", "group.streams."} {
		props[prefix+"min.heartbeat.interval.ms"] = "1000"
		props[prefix+"min.session.timeout.ms"] = "2000"
		props[prefix+"max.session.timeout.ms"] = strconv.Itoa(consumerSession)
	}
	props["auto.create.topics.enable"] = "false"
	props["transaction.state.log.num.partitions"] = "1"
	props["connections.max.idle.ms"] = "600000"
	cluster, err := realkafka.Start(ctx, realkafka.Options{Properties: props, Heap: "768m"})
	if err != nil {
		return nil, nil, fmt.Errorf("kafka for profile %s: %w", p, err)
	}
	addr := cluster.Brokers()[0].Addr
	t := &Target{Name: "kafka", Bootstrap: addr, Broker: addr, ClusterID: cluster.ID()}
	if err := t.prepare(p); err != nil {
		return nil, nil, errors.Join(err, cluster.Close())
	}
	return cluster, t, nil
}

func (t *Target) prepare(p Profile) (err error) {
	topics := maps.Clone(topicPartitions)
	if p == Plain || p == Fresh {
		topics[wideTopic] = widePartitions
	}
	if t.Topics, err = createTopics(t.Broker, topics); err != nil {
		return err
	}
	if p == Fresh {
		return t.transactEarly()
	}
	return t.findCoordinator()
}

// newestTxnCommit is the highest version of TxnOffsetCommit that the target offers.
func (t *Target) newestTxnCommit() (int16, error) {
	resp, err := roundTrip(t.Addr(), kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return 0, err
	}
	for _, k := range resp.(*kmsg.ApiVersionsResponse).ApiKeys {
		if k.ApiKey == keyTxnOffsetCommit {
			return k.MaxVersion, nil
		}
	}
	return 0, errors.New("TxnOffsetCommit is not offered")
}

// findCoordinator asks the bootstrap address where groups live and goes there, as every client does. The internal
// topic is created by the first question, so it repeats until there is an answer.
func (t *Target) findCoordinator() error {
	var last error
	for deadline := time.Now().Add(60 * time.Second); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		r := kmsg.NewPtrFindCoordinatorRequest()
		r.Version, r.CoordinatorKey = 1, "some group"
		resp, err := roundTrip(t.Bootstrap, r)
		if err != nil {
			last = err
			continue
		}
		f := resp.(*kmsg.FindCoordinatorResponse)
		if f.ErrorCode != 0 {
			last = fmt.Errorf("error %d", f.ErrorCode)
			continue
		}
		t.Host, t.Port = f.Host, f.Port
		// ListGroups answers 14 until every partition of the internal topic is loaded, and DescribeGroups 16 before that.
		if last = t.loaded(); last == nil {
			return nil
		}
	}
	return fmt.Errorf("no coordinator at %s: %w", t.Bootstrap, last)
}

// loaded is nil once the coordinator has loaded all groups, and all daemons have announced transactions.
func (t *Target) loaded() error {
	if _, err := t.newestTxnCommit(); err != nil {
		return err
	}
	var groups []string
	for i := range 40 {
		groups = append(groups, fmt.Sprint("probe ", i))
	}
	d := kmsg.NewPtrDescribeGroupsRequest()
	d.Groups = groups
	for _, r := range []kmsg.Request{d, kmsg.NewPtrListGroupsRequest()} {
		resp, err := roundTrip(t.Addr(), r)
		if err != nil {
			return err
		}
		for _, code := range codes(resp) {
			if code != 0 {
				return fmt.Errorf("%s answers %d", apiName(r.Key()), code)
			}
		}
	}
	return nil
}

// createTopics creates topics and waits until their ids are known.
func createTopics(addr string, topics map[string]int32) (map[string][16]byte, error) {
	r := kmsg.NewPtrCreateTopicsRequest()
	r.Version, r.TimeoutMillis = 5, 30000
	for name, n := range topics {
		t := kmsg.NewCreateTopicsRequestTopic()
		t.Topic, t.NumPartitions, t.ReplicationFactor = name, n, 1
		r.Topics = append(r.Topics, t)
	}
	resp, err := roundTrip(addr, r)
	if err != nil {
		return nil, fmt.Errorf("create topics: %w", err)
	}
	for _, t := range resp.(*kmsg.CreateTopicsResponse).Topics {
		if t.ErrorCode != 0 {
			return nil, fmt.Errorf("create topic %s: error %d", t.Topic, t.ErrorCode)
		}
	}
	return topicIDs(addr, topics)
}

// topicIDs returns the ids of topics as soon as the broker knows all of them and their partitions.
func topicIDs(addr string, topics map[string]int32) (map[string][16]byte, error) {
	ids := map[string][16]byte{}
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		m := kmsg.NewPtrMetadataRequest()
		m.Version = 12
		for name := range topics {
			t := kmsg.NewMetadataRequestTopic()
			t.Topic = new(name)
			m.Topics = append(m.Topics, t)
		}
		resp, err := roundTrip(addr, m)
		if err != nil {
			return nil, fmt.Errorf("metadata: %w", err)
		}
		for _, t := range resp.(*kmsg.MetadataResponse).Topics {
			if t.ErrorCode == 0 && t.Topic != nil && len(t.Partitions) == int(topics[*t.Topic]) {
				ids[*t.Topic] = t.TopicID
			}
		}
		if len(ids) == len(topics) {
			return ids, nil
		}
	}
	return nil, fmt.Errorf("topics did not appear")
}

// deleteTopic deletes a topic and waits for the controller's answer.
func deleteTopic(addr, name string) error {
	r := kmsg.NewPtrDeleteTopicsRequest()
	r.Version, r.TimeoutMillis, r.TopicNames = 4, 30000, []string{name}
	resp, err := roundTrip(addr, r)
	if err != nil {
		return err
	}
	for _, t := range resp.(*kmsg.DeleteTopicsResponse).Topics {
		if t.ErrorCode != 0 {
			return fmt.Errorf("delete topic %s: error %d", name, t.ErrorCode)
		}
	}
	return nil
}

// roundTrip sends one request on a connection of its own.
func roundTrip(addr string, req kmsg.Request) (kmsg.Response, error) {
	s := newScript(&Target{}, "setup")
	id := "setup"
	c, err := dial(s, addr, "setup", &id)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	call := c.Send(req)
	select {
	case <-call.done:
	case <-time.After(40 * time.Second):
		return nil, fmt.Errorf("%s: no answer", call.label)
	}
	if call.closed {
		return nil, fmt.Errorf("%s: connection closed", call.label)
	}
	resp, _, err := call.response()
	return resp, err
}
