package behind

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

func TestMain(m *testing.M) { testbed.Main(m, realkafka.Options{}) }

// The page names its topics and its group, so the test has a Kafka of its own.
func TestTheGuideAsPrinted(t *testing.T) {
	kafka := testbed.StartKafka(t, realkafka.Options{OneController: true, Heap: "512m", Properties: testbed.Properties(nil)})
	g := openGuide(t, kafka.Bootstrap())
	s := &service{Bed: testbed.New(t, testbed.Options{Kafka: kafka, Name: "orders", Topic: testbed.Topic{Partitions: 3}})}
	s.CreateTopic("orders-dead", testbed.Topic{})
	s.write(1, 3*time.Hour) // before the replay's two hours
	backlog := s.write(60, 90*time.Minute)
	bad := backlog[slices.IndexFunc(backlog, func(r *kgo.Record) bool { return r.Partition == 0 && r.Offset == 4711 })]
	s.bad = numberOf(bad)
	var (
		none      = func(int) bool { return false }
		skipped   = func(n int) bool { return n == s.bad }
		behindBad = func(n int) bool { return n >= s.bad && n%keys == s.bad%keys }
	)

	g.run(g.take("estimate"), `^With 12 consumers, lanes are [34]\.\d times as fast as today\.$`, `lanes enable GROUP\n\z`)

	daemon := testbed.StartProcess(t, "the daemon", g.shell(context.WithoutCancel(t.Context()), "exec "+g.take("serve")))
	s.background = testbed.NewBackground(t) // the consumers end before the daemon
	s.slow.Store(true)
	s.scale(3, kafka.Bootstrap())
	s.awaitWork()
	s.Await("the daemon serves", func(a *assert.CollectT) { require.Contains(a, daemon.Stderr.String(), "BOOTSTRAP=") })
	g.run(g.take("coordinatord check"))
	bootstrap := g.setting()
	s.deploy(bootstrap)
	describe := g.take("groups describe")
	g.watch(describe, `Stable, 3 members\nruns: +on the daemon\nrollback: safe\nlag: +~?\d+ records, the oldest ~?[13]h`,
		`^limit: +each partition has only one consumer\nnext: +coordinatord lanes enable --group billing`)

	g.run(g.take("lanes check"), "nothing that speaks against lanes")
	g.run(g.take("lanes enable"), "get work")
	s.scale(12, bootstrap)
	s.awaitWork()
	g.run(g.take("--max-rate 500"), "--max-rate=500")
	require.NotContains(t, g.run(g.take("--max-rate 0")), "--max-rate=")
	g.watch(g.take("groups describe"), `Stable, 12 members\nruns: +on the daemon, with 3 partitions split into \d+ lanes\nrollback: safe after lanes disable; up to`,
		`^limit: +the number of its consumers\nnext: +start more consumers`)
	g.run(g.take("status"), "needs attention")

	s.slow.Store(false)
	s.awaitCrashes(2)
	park := g.take("keys park")
	g.run(park, string(bad.Key))
	g.watch(describe, `^lag: +0 records`, `^parked: 1 key`, `^rollback: only once`)
	require.False(t, slices.ContainsFunc(s.evidence(), behindBad), "the key waits at its bad record")
	g.run(g.take("keys skip"))
	s.awaitHandled(0, skipped)
	dead := s.Producer(kgo.ConsumeTopics("orders-dead")).PollRecords(t.Context(), 1).Records()
	require.Equal(t, bad.Value, dead[0].Value)
	g.watch(describe, `^lag: +0 records`, `^limit: +none`)

	// The replay brings the skipped record back, which gives the page's other way on its turn.
	retry := g.take("keys retry")
	g.run(g.take("reset-offsets"), "^No record would be skipped", "--execute")
	s.forget()
	crashes := s.crashes.Load()
	g.run(g.take("--running --execute"))
	s.Await("the skipped record comes again", func(a *assert.CollectT) { require.Greater(a, s.crashes.Load(), crashes) })
	g.run(park, string(bad.Key))
	s.mended.Store(true)
	g.run(retry)
	s.awaitHandled(keys, none)
	g.watch(describe, `^lag: +0 records`)

	// The group leaves with a backlog, in uneven lanes.
	s.forget()
	s.slow.Store(true)
	time.Sleep(2 * pollTime) // each consumer has begun a slow poll
	from := s.written
	s.write(6, 0)
	s.awaitWork()
	g.watch(g.take("lanes disable"), "partitions are whole", `^rollback: safe;`) // the page says to repeat it after its minute
	s.write(5, 0)
	s.scale(3, bootstrap)
	s.deploy(g.setting())
	g.watch(g.take("groups describe"), `^runs: +on Kafka`)
	require.NoError(t, daemon.Stop(t.Context()))
	s.slow.Store(false)
	s.write(1, 0)
	require.Zero(t, s.awaitHandled(from, none), "repeats on the way back")
	require.Len(t, g.blocks, g.next, "each block of the page has been run")
}
