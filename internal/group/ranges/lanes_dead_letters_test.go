package ranges_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// deadLetterWorld has dead-letter topics, and on the members' host a producer with a copy of the metadata of each.
type deadLetterWorld struct {
	*laneWorld
	names   []string
	count   int32     // of the producer's copies
	until   time.Time // when it replaces them
	unknown bool      // Kafka does not list its topics
}

func newDeadLetterWorld(t *testing.T, options ...func(*group.Config)) *deadLetterWorld {
	w := &deadLetterWorld{laneWorld: newLaneWorld(t, options...), names: []string{"t-dlt"}}
	w.rate = 1
	w.observe = func(s *event.Survey) {
		s.DeadLettersUnknown = w.unknown
		for i, name := range w.names {
			if s.Poll && !w.unknown && (name[0] == 't' || slices.Contains(s.DeadLetterNames, name)) {
				s.DeadLetters = append(s.DeadLetters, event.TopicSeen{Name: name, ID: image.TopicID{9, byte(i)}, Partitions: 1})
			}
		}
		if s.TakesDeadLetters && w.Now.Before(w.until) && w.count < w.shown(s.Topic, lane.AnyProducersAt("/h")) {
			s.StaleProducers = []lane.StaleProducer{{ID: "letters", Host: "/h", Count: w.count, For: w.until.Sub(w.Now)}}
		}
	}
	return w
}

func (w *deadLetterWorld) setOptions(options lane.Options) {
	w.do(event.SetLanes{Req: w.Request("lanes"), Group: w.group, Mode: lane.On, Options: &options})
}

func (w *deadLetterWorld) shown(topic string, c lane.Client) int32 {
	return w.Leader.Image().LaneTable(topic).CountOf(c)
}

func TestDeadLetterTopicsAreAheadOfTheirTopic(t *testing.T) {
	w := newDeadLetterWorld(t)
	w.setOptions(lane.Options{DeadLetterTopics: []string{"failed"}})
	w.names = []string{"error.t." + w.group, "failed", "t-dlt", "t-retry-1000", "t.DLT"}
	for _, further := range []int{1, 3, 12} { // the first member needs no lanes
		w.add(further)
		w.run(15 * time.Second)
		require.Len(t, w.consumers, w.working())
		member := lane.Client(w.consumers[0].client)
		for _, name := range w.names {
			want := lane.CountAhead(max(128, w.table().CountOf(member)))
			require.Equal(t, want, w.shown(name, lane.AnyProducersAt(member.Host)), name)
			require.Equal(t, want, w.shown(name, lane.ProducersNamed(member.ID)), name)
			require.Equal(t, name == "failed", w.shown(name, member) > 0, name)
		}
	}
}

func TestDeadLetterTopicsAreShownAsBeforeWhileTheClusterRolls(t *testing.T) {
	w := newDeadLetterWorld(t, func(c *group.Config) { c.ClusterVersion = func() version.Version { return version.V1 } })
	w.add(2)
	w.run(15 * time.Second)
	require.Equal(t, 2, w.working())
	require.Equal(t, []lane.ScopedClient{{Client: lane.ProducersAt("/h"), Count: 128}}, w.Leader.Image().LaneTable("t-dlt").Scope)
}

func TestLanesWaitForAProducerThatLacksTheirNumbers(t *testing.T) {
	for name, test := range map[string]struct {
		before, after int // members
		count         int32
		event         func(*deadLetterWorld)
	}{
		"a first split":      {before: 1, after: 2, event: func(*deadLetterWorld) {}},
		"an election":        {before: 1, after: 2, event: func(w *deadLetterWorld) { w.Failover(true) }},
		"a rebalance":        {before: 1, after: 2, event: func(w *deadLetterWorld) { w.consumers[0].mustJoin = true }},
		"a later new number": {before: 2, after: 4, count: 102, event: func(*deadLetterWorld) {}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDeadLetterWorld(t)
			w.count, w.until = test.count, w.Now.Add(time.Minute)
			w.add(test.before)
			w.run(15 * time.Second)
			w.add(test.after - test.before)
			w.run(10 * time.Second)
			test.event(w)
			for w.Now.Before(w.until.Add(-time.Second)) {
				w.run(laneStep)
				require.LessOrEqual(t, w.working(), test.before)
				require.Less(t, w.oldestUnprocessed(), 10*time.Second, "the records go on")
			}
			require.Contains(t, strings.Join(w.describe().Lanes.Notes, "\n"), `client id "letters" on host /h may send dead letters to topic t-dlt`)
			w.run(15 * time.Second)
			require.Equal(t, test.after, w.working())
			require.Zero(t, w.finish())
		})
	}
}

func TestLanesWaitNoLongerForAProducerThatWasRestarted(t *testing.T) {
	w := newDeadLetterWorld(t)
	w.until = w.Now.Add(time.Hour)
	w.add(2)
	w.run(15 * time.Second)
	require.Equal(t, 1, w.working())
	w.until = w.Now
	w.run(15 * time.Second)
	require.Equal(t, 2, w.working())
}

func TestLanesWaitForNoProducerWithoutCause(t *testing.T) {
	for name, prepare := range map[string]func(*deadLetterWorld){
		"it knows the numbers": func(w *deadLetterWorld) { w.count = 128 },
		"--force":              func(w *deadLetterWorld) { w.setOptions(lane.Options{Force: true}) },
		"no such topic":        func(w *deadLetterWorld) { w.names = nil },
	} {
		t.Run(name, func(t *testing.T) {
			w := newDeadLetterWorld(t)
			w.until = w.Now.Add(time.Hour)
			prepare(w)
			w.add(2)
			w.run(15 * time.Second)
			require.Equal(t, 2, w.working())
		})
	}
}

func TestNoPartitionIsSplitBeforeItsDeadLetterTopicsAreKnown(t *testing.T) {
	w := newDeadLetterWorld(t)
	w.unknown = true
	w.add(2)
	w.run(20 * time.Second)
	require.Nil(t, w.part(0).Lanes)
	w.consumers[0].mustJoin = true
	w.run(20 * time.Second)
	require.Less(t, w.oldestUnprocessed(), 10*time.Second, "the records go on")
	w.unknown = false
	w.run(15 * time.Second)
	require.Equal(t, 2, w.working())
}

// Members come and go, and lanes are halved for slow keys, also for their own owners. The dead-letter topic's surveys are late.
func TestNoMemberGetsANumberThatAProducerLacks(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			w := newDeadLetterWorld(t)
			w.cooperative, w.rate = seed%3 == 0, 5
			w.count, w.until = []int32{102, 106, 114, 130, 640}[seed%5], w.Now.Add(time.Hour)
			w.delays = func(s *event.Survey) bool { return s.TakesDeadLetters && random.IntN(20) > 0 }
			w.add(2)
			for range 12 {
				switch random.IntN(4) {
				case 0:
					w.keep(1 + random.IntN(len(w.consumers)))
				case 1:
					w.slowKey = random.IntN(laneKeys)
				default:
					w.add(min(1+random.IntN(4), 10-len(w.consumers)))
				}
				for range 1 + random.IntN(80) {
					w.run(laneStep)
					for _, c := range w.consumers {
						for number := range c.positions {
							require.Less(t, number, w.count)
						}
					}
				}
			}
		})
	}
}
