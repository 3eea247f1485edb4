package scale

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"testing"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A kill ends a process with SIGKILL and starts it again, while the command goes on. It is the nth of its scaling.
type kill func(s *stepper, nth int)

func killCommand(s *stepper, _ int) {
	s.Kill()
	s.start()
}

func killInstance(s *stepper, nth int) {
	number := 1 + nth%2
	s.app.instances[number].AskList("state") // it answers once it has started
	s.app.instances[number].kill()
	s.Wake()
	s.app.start(number)
}

func killLeader(s *stepper, _ int) {
	t, daemons := s.app.T, s.app.Daemons
	leader, err := daemons.Leader(t.Context())
	require.NoError(t, err)
	leader.Kill()
	s.Wake()
	if len(daemons.Nodes) > 1 {
		_, err = daemons.Leader(t.Context())
		require.NoError(t, err)
	}
	require.NoError(t, daemons.Start(t.Context(), leader))
}

// killBroker takes a leader of a changelog.
func killBroker(s *stepper, nth int) {
	broker := s.app.Kafka.Broker(int(s.app.leaderOf(s.app.changelogs()[nth])))
	broker.Kill()
	s.Wake()
	require.NoError(s.app.T, broker.Start(s.app.T.Context()))
}

// leaderOf returns the leader of a topic's first partition, once all its replicas are in sync.
func (r *row) leaderOf(topic string) (broker int32) {
	r.Until("all replicas are in sync", func() error {
		topics, err := r.Admin().ListTopics(r.T.Context(), topic)
		p := topics[topic].Partitions[0]
		if err == nil && len(p.ISR) < len(r.Kafka.Brokers()) {
			return fmt.Errorf("%+v", p)
		}
		broker = p.Leader
		return err
	})
	return broker
}

// The first victim is killed in each phase from 2 to 4 tasks, and the second in each from 4 to 8.
func TestKills(t *testing.T) {
	underKills := func(t *testing.T, c client, kills ...kill) {
		a := newRow(t, shop, testbed.Options{}).application("shop", c).run(2)
		for n, kill := range kills {
			s := a.stepper(2 << n)
			for nth, phase := range a.phases() {
				kill(s.runTo(phase), nth)
			}
			s.finish()
			a.runsWith(s.factor * partitions)
		}
		a.ends()
	}
	t.Run("command,instance", func(t *testing.T) {
		forEach(t, protocols, func(t *testing.T, c client) { underKills(t, c, killCommand, killInstance) })
	})
	for _, c := range protocols { // one at a time: all rows share the brokers
		t.Run("leader,broker/"+string(c), func(t *testing.T) { underKills(t, c, killLeader, killBroker) })
	}
}

func TestFaults(t *testing.T) {
	table(t, map[string]func(*testing.T, client){
		"stale daemon":      staleDaemon,
		"old disk":          oldDisk,
		"frozen instance":   frozenInstance,
		"purge":             purgeWhileAway,
		"suspended command": suspendedCommand,
		"abandoned":         abandonedAttempt,
		"large state":       killsHalfway,
		"backup":            restoredBackup,
	})
}

// The daemon that serves the input misses the switch: first it is frozen, then it serves on without its peers.
func staleDaemon(t *testing.T, c client) {
	a := newRow(t, shop, testbed.Options{Daemons: 3, Faults: []lab.Fault{lab.Cuttable}}).application("shop", c, "request.timeout.ms=10000").run(2)
	serving := func() *lab.Node {
		n, err := a.Daemons.Advertised(t.Context(), a.leaderOf(a.Topic))
		require.NoError(t, err)
		return n
	}
	s := a.stepper(2).runTo(scale.Cut)
	frozen := serving()
	require.NoError(t, frozen.Hang())
	s.finish()
	require.NoError(t, frozen.Wake())
	a.runsWith(4)

	s = a.stepper(4).runTo(scale.Cut)
	heal := a.Daemons.CutOff(serving())
	s.finish()
	a.runsWith(8)
	heal()
	a.advances()
	a.ends()
}

// An instance returns with its disk from before two scalings, which has entries of all tasks. Only tombstones remove them.
func oldDisk(t *testing.T, c client) {
	a := newRow(t, shop, testbed.Options{}).application("shop", c).run(2)
	a.await("has standbys", func() error { return a.have("standbys", partitions) })
	a.instances[2].stop()
	changelog := a.id + "-counts-changelog"
	a.configure(map[string]string{"segment.ms": "8000", "min.cleanable.dirty.ratio": "0.01", "delete.retention.ms": "1"}, a.changelogs()...)
	a.grows(2)
	a.grows(4)
	for range 2 { // the first cleaning only dates the tombstones
		ends := a.EndOffsets(changelog)
		a.await("has a compacted changelog", func() error {
			for _, r := range a.readAll(ends) {
				if r.Value != nil && r.Offset < ends[changelog][r.Partition].Offset {
					return fmt.Errorf("partition %d still has offset %d", r.Partition, r.Offset)
				}
			}
			return nil
		})
	}
	a.stop()
	a.start(2)
	a.runsWith(8)
	a.completes(a.load.rounds() + 10) // a window closes
	a.ends()
}

func (r *row) configure(configs map[string]string, topics ...string) {
	var changes []kadm.AlterConfig
	for name, value := range configs {
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	altered, err := r.Admin().AlterTopicConfigs(r.T.Context(), changes, topics...)
	require.NoError(r.T, err)
	for _, topic := range altered {
		require.NoError(r.T, topic.Err)
	}
}

// An instance sleeps through the scaling with its tasks and their transaction, and wakes up when others have them.
func frozenInstance(t *testing.T, c client) {
	a := newRow(t, count, testbed.Options{}).application("count", c).run(2)
	wake := a.instances[1].freeze()
	a.grows(4)
	wake()
	a.advances()
	a.runsWith(8)
	a.ends()
}

// freeze stops the instance with SIGSTOP, once it has tasks.
func (i *instance) freeze() (wake func()) {
	i.app.await("has tasks on "+i.String(), func() error { return unless(len(i.AskList("tasks")) > 0, "it has none") })
	require.NoError(i.app.T, i.Signal(syscall.SIGSTOP))
	delete(i.app.instances, i.number)
	return func() {
		require.NoError(i.app.T, i.Signal(syscall.SIGCONT))
		i.app.instances[i.number] = i
	}
}

// While a dead instance holds its tasks, the other one purges the repartition topic, and so does an operator.
func purgeWhileAway(t *testing.T, c client) {
	a := newRow(t, count, testbed.Options{}).application("count", c, "transaction.timeout.ms=5000").run(2)
	a.grows(4)
	topic := a.repartitionTopic()
	away := a.instances[1]
	if slices.Contains(away.AskList("tasks"), "1_0") {
		away = a.instances[2]
	}
	away.freeze()
	away.kill()
	rounds := a.load.rounds() + 4
	a.await("has a backlog", func() error { return unless(a.load.rounds() > rounds, "no round is written") })
	_, err := a.DaemonAdmin().DeleteRecords(t.Context(), a.EndOffsets(topic).Offsets())
	require.NoError(t, err)
	a.runsWith(8)
	ends := a.EndOffsets(topic)[topic]
	a.await("still purges", func() error {
		starts, err := a.Admin().ListStartOffsets(t.Context(), topic)
		require.NoError(t, err)
		return unless(starts[topic][0].Offset >= ends[0].Offset && starts[topic][1].Offset >= ends[1].Offset, "the logs start at %v", starts)
	})
	a.ends()
}

// A command wakes up after a second one has finished its work. A write of it would show only after a restore.
func suspendedCommand(t *testing.T, c client) {
	a := newRow(t, count, testbed.Options{}).application("count", c).run(1)
	copying := a.stepper(2).runTo(scale.Cut)
	deleting := a.stepper(2).runTo(scale.Copied)
	a.grows(2)
	a.catchesUp()
	require.Error(t, copying.end())
	require.Error(t, deleting.end())
	a.stop()
	require.NoError(t, os.RemoveAll(a.disk(1)))
	a.start(1)
	a.load.resume()
	a.runsWith(4)
	a.ends()
}

// The command dies before the cutover. The application runs on as it was, also with a new instance, and is scaled further later.
func abandonedAttempt(t *testing.T, c client) {
	a := newRow(t, count, testbed.Options{}).application("count", c).run(1)
	a.stepper(2).runTo(scale.Draining).Kill()
	a.await("has given up its tasks", func() error { return a.have("tasks", 0) })
	a.runsWith(partitions)
	a.start(2)
	a.runsWith(partitions)
	a.catchesUp()
	a.load.resume()
	a.grows(4)
	a.ends()
}

// The command is killed in the middle of the copy, and of the tombstones. The entries are of customers who order nothing more.
func killsHalfway(t *testing.T, c client) {
	const entries = 200_000
	a := newRow(t, count, testbed.Options{}).application("count", c).run(1)
	changelog := a.id + "-accounts-changelog"
	dormant := make([]*kgo.Record, entries)
	for n := range dormant {
		dormant[n] = &kgo.Record{Topic: changelog, Key: fmt.Append(nil, "account-of-customer-", entries+n), Value: fmt.Appendf(nil, "%08d", n)}
	}
	a.Produce(a.Producer(), dormant)
	s := a.stepper(4)
	// Partition 2 gets an eighth of the entries. Partition 0 has half of them, and gets tombstones for three eighths.
	for _, halfway := range []kadm.Offset{{Partition: 2, At: entries / 16}, {Partition: 0, At: entries * 5 / 8}} {
		require.True(t, s.runUntil(func() bool { return a.EndOffsets(changelog)[changelog][halfway.Partition].Offset > halfway.At }), s.Printed)
		killCommand(s, 0)
	}
	s.finish()
	a.runsWith(8)
	a.ends()
	stored := a.entries(changelog)
	for _, r := range dormant {
		require.Equal(t, r.Value, stored[string(r.Key)], "%s", r.Key)
	}
}

// The daemon returns to a backup from just before the cutover, and then to one without any record. Neither fits the changelogs.
func restoredBackup(t *testing.T, c client) {
	a := newRow(t, count, testbed.Options{Daemons: 1}).application("count", c, "group.instance.id=static-{n}")
	if c == classic {
		a.settings = append(a.settings, "processing.guarantee=at_least_once") // it writes results without the daemon's consent
	}
	a.run(1)
	daemon := a.Daemons.Nodes[0]
	backUp := func() {
		require.NoError(t, daemon.Backup())
		require.NoError(t, daemon.Start(t.Context()))
	}
	backUp()
	require.NoError(t, os.Rename(daemon.Dir+".backup", daemon.Dir+".unscaled"))
	s := a.stepper(2).runTo(scale.Draining)
	backUp()
	s.finish()
	a.runsWith(4)
	daemon.Kill()
	unread := a.load.rounds() + 1
	restore := func(number int) {
		daemon.Kill()
		logged := len(daemon.Log.String())
		require.NoError(t, daemon.Restore())
		require.NoError(t, daemon.Start(t.Context()))
		a.start(number)
		a.staysDown(unread)
		require.Contains(t, daemon.Log.String()[logged:], "lost the scaling")
		out, err := a.Try(a.scaleArgs(2)...)
		require.Error(t, err, "a second copy would overwrite the state: %s", out)
	}
	restore(2)
	require.NoError(t, os.Rename(daemon.Dir+".unscaled", daemon.Dir+".backup"))
	restore(3)
	a.rebuilds()
}

// rebuilds takes the steps of docs/guides/cluster.md#scaled-applications-after-a-restore, after which the application processes its input from the beginning.
func (a *application) rebuilds() {
	t := a.T
	for _, i := range a.instances {
		i.kill()
		require.NoError(t, os.RemoveAll(a.disk(i.number)))
	}
	deleted, err := a.Admin().DeleteTopics(t.Context(), append(a.changelogs(), a.repartitionTopic())...)
	require.NoError(t, errors.Join(err, deleted.Error()))
	a.awaitEmpty()
	a.Must("streams", "forget", a.id)
	_, err = a.DaemonAdmin().DeleteGroup(t.Context(), a.id)
	require.NoError(t, err)
	a.judge = newJudge()
	a.Direct.PurgeTopicsFromClient(a.changelogs()...)
	a.run(1).grows(3)
	a.ends()
}
