package ranges_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// reportSigns makes all surveys report signs for each client, with a hidden response just now.
func (w *laneWorld) reportSigns(signs lane.Signs) {
	w.observe = func(s *event.Survey) { s.Activity = slices.Repeat([]lane.Activity{{Signs: signs}}, len(s.Clients)) }
}

func (c *plainConsumer) reach() lane.Reach {
	reach, _ := c.w.table().ReachOf(lane.Client(c.client))
	return reach
}

func TestTheReachFollowsTheProducers(t *testing.T) {
	w := splitWorld(t, 2)
	for _, step := range []struct {
		signs lane.Signs
		want  lane.Reach
	}{
		{0, lane.Narrow},
		{lane.Produced, lane.Narrow | lane.HasProducer},
		{0, lane.Narrow | lane.HasProducer}, // the daemons have restarted
		{lane.Produced | lane.ProducedToLane | lane.NeedsCount, 0},
		{0, 0},
	} {
		w.reportSigns(step.signs)
		w.run(6 * time.Second)
		require.Equal(t, step.want, w.consumers[0].reach())
		require.Equal(t, step.want == 0, len(w.describe().Lanes.Findings) == 1)
		require.Equal(t, 2, w.working())
	}
}

func TestAScopedClientOfAnOlderReleaseIsNeverNarrowed(t *testing.T) {
	w := newWatchdogWorld(t, "g", application{})
	w.split()
	old := w.table().Successor()
	for i := range old.Scope {
		old.Scope[i].Reach = 0
	}
	w.Land(event.Proposal{Record: &image.LaneTable{Table: old}})
	w.start(1, w.app)
	w.run(10 * time.Second)
	require.Zero(t, w.consumers[0].reach())
	require.Equal(t, lane.Narrow, w.consumers[4].reach())
}

func TestAMemberThatMissesItsLanesAsksAgain(t *testing.T) {
	for name, tc := range map[string]struct {
		signs   lane.Signs
		reach   lane.Reach
		rejoins bool
	}{
		"kafkajs":                        {lane.Hidden, lane.Missed, true},
		"sarama":                         {lane.Hidden | lane.AsksBeforeJoin, lane.Rejoining, true},
		"franz-go":                       {lane.Hidden | lane.AsksAgain, lane.Missed, false},
		"librdkafka that creates topics": {lane.Hidden | lane.Declares | lane.AutoCreates, lane.Missed, true},
		"paused beside a producer":       {lane.Hidden | lane.Declares, 0, false},
		"paused":                         {},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWatchdogWorld(t, "g", application{})
			w.begin()
			w.start(1, w.app)
			w.run(15 * time.Second)
			w.reportSigns(tc.signs)
			c := w.consumers[1]
			c.app = &application{skips: skipsLanes}
			c.commit()
			c.silent = true
			c.join()
			joins := w.joins
			w.run(8 * time.Second)
			require.Equal(t, lane.Narrow|tc.reach, c.reach())
			require.Equal(t, tc.rejoins, w.joins > joins)
			c.app, c.silent = w.app, false
			require.Zero(t, w.finish())
			require.Equal(t, tc.rejoins && tc.reach == lane.Missed, c.reach() != lane.Narrow, "the reach stays wider")
		})
	}
}

// saramaWorld returns a split group at rest, whose members read Metadata only before they join.
func saramaWorld(t *testing.T) *watchdogWorld {
	w := newWatchdogWorld(t, "g", application{})
	w.reportSigns(lane.Hidden | lane.AsksBeforeJoin)
	w.split()
	w.run(10 * time.Second)
	require.Equal(t, lane.Narrow, w.consumers[0].reach())
	return w
}

// A merge that finds the lanes apart gives them back in the same rebalance.
func TestSaramaIsShownItsLanesBeforeAMergeMakesItRejoin(t *testing.T) {
	w := saramaWorld(t)
	w.setMode(lane.Off)
	c := w.consumers[0]
	for began := w.Now; ; w.run(laneStep) {
		require.Less(t, w.Now.Sub(began), time.Minute)
		w.pass(time.Second) // surveys get no result meanwhile
		c.beatAt = w.Now
		if c.mustRejoin() {
			break
		}
	}
	require.Equal(t, lane.Narrow|lane.Rejoining, c.reach())
	require.False(t, slices.ContainsFunc(w.surveys, func(s event.Survey) bool { return !s.Poll }), "a daemon may lack the table")
}

func TestSaramaIsShownItsLanesForAsLongAsItsRejoinTakes(t *testing.T) {
	w := saramaWorld(t)
	c := w.consumers[1]
	c.app = &application{skips: skipsLanes}
	c.join()
	w.run(5 * laneStep)
	c.busyUntil = w.Now.Add(time.Hour)
	w.run(15 * time.Second)
	require.True(t, c.mustRejoin())
	w.lookupTime = 12 * time.Second
	sequence := w.table().Sequence
	w.run(25 * time.Second)
	require.Equal(t, lane.Narrow|lane.Rejoining, c.reach())
	require.Equal(t, sequence, w.table().Sequence, "the lanes were hidden in between")
}
