package trust

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
)

func TestPatienceAndBackoffGrowWithEachFallBack(t *testing.T) {
	var m Memory
	for _, want := range []struct{ patience, backoff time.Duration }{
		{time.Minute, 15 * time.Minute}, {2 * time.Minute, time.Hour}, {4 * time.Minute, 4 * time.Hour}, {8 * time.Minute, 16 * time.Hour}, {8 * time.Minute, 16 * time.Hour},
	} {
		m.Begin(Pace{Commits: true, Interval: 10 * time.Second})
		for _, step := range []struct {
			facts Facts
			state State
		}{
			{Facts{Lanes: 4, Known: true, Uncommitted: want.patience - 1}, OnTrial},
			{Facts{Lanes: 4, Uncommitted: want.patience}, OnTrial},
			{Facts{Lanes: 4, Known: true, Uncommitted: want.patience}, FallingBack},
			{Facts{}, BackedOff},
			{Facts{Wall: want.backoff.Milliseconds() - 1}, BackedOff},
			{Facts{Wall: want.backoff.Milliseconds()}, Whole},
		} {
			m.Step(&step.facts)
			require.Equal(t, step.state, m.State, "%+v", step.facts)
			require.True(t, m.Valid())
		}
	}
	m.Begin(Pace{})
	m.Progressed(true)
	m.Step(&Facts{})
	require.True(t, m.IsZero())
}

func TestAStallOnlyWarns(t *testing.T) {
	for why, test := range map[string]struct {
		pace  Pace
		facts Facts
	}{
		"not seen to commit": {Pace{}, Facts{Uncommitted: LongPatience}},
		"would repeat":       {Pace{Commits: true}, Facts{Uncommitted: LongPatience, Repeats: true}},
		"--no-merge":         {Pace{}, Facts{Unfetched: []Unfetched{{For: MinPatience}}, NoMerge: "--no-merge"}},
		"lanes before":       {Pace{}, Facts{Unfetched: []Unfetched{{For: MinPatience}}, Fetched: true}},
	} {
		var m Memory
		m.Begin(test.pace)
		test.facts.Lanes, test.facts.Known = 2, true
		m.Step(&test.facts)
		require.Len(t, m.Kept, 1)
		require.Equal(t, lane.Warning, m.Kept[0].Kind)
		require.Contains(t, m.Kept[0].Text, why)
		require.True(t, m.TakeChanged())
		m.Step(&test.facts)
		require.False(t, m.TakeChanged(), "a standing warning writes nothing")
	}
}

func TestAFullMemoryStillFallsBack(t *testing.T) {
	var m Memory
	for i := range 2 * MaxKept {
		m.Keep(lane.Finding{Topic: strconv.Itoa(i)}, WhileMembers)
	}
	m.Begin(Pace{})
	m.Step(&Facts{Lanes: 2, Known: true, Unfetched: []Unfetched{{For: MinPatience}}})
	require.Len(t, m.Kept, MaxKept+1)
}

func TestCommitMeter(t *testing.T) {
	type commit struct {
		generation int32
		sum        int64
		atMilli    int
	}
	for name, test := range map[string]struct {
		commits []commit
		want    time.Duration
	}{
		"periodic, then a revocation": {[]commit{{1, 1, 0}, {1, 2, 60_000}, {1, 3, 61_000}}, time.Minute},
		"one gap":                     {[]commit{{1, 1, 0}, {1, 2, 1000}}, 0},
		"revocations only":            {[]commit{{1, 1, 0}, {2, 2, 1000}, {3, 3, 2000}, {4, 4, 3000}}, 0},
		"one commit a partition":      {[]commit{{1, 1, 0}, {1, 2, 10}, {1, 3, 20}, {1, 4, 30}}, 0},
		"unchanged offsets":           {[]commit{{1, 1, 0}, {1, 1, 5000}, {1, 2, 10_000}, {1, 2, 15_000}, {1, 3, 20_000}}, 10 * time.Second},
	} {
		var meter CommitMeter
		for _, c := range test.commits {
			meter.Add("m", c.generation, c.sum, time.Duration(c.atMilli)*time.Millisecond)
		}
		require.Equal(t, Pace{Commits: true, Interval: test.want}, meter.Pace(time.Hour, false), name)
		require.Equal(t, test.want > 0, meter.Pace(time.Hour, true).StoodStill, name)
	}
}

func TestAnInterruptedGapIsNoCommitInterval(t *testing.T) {
	var meter CommitMeter
	for i := range 3 {
		meter.Add("m", 1, int64(i), time.Duration(i)*time.Second)
	}
	meter.Interrupt()
	meter.Add("m", 1, 3, 80*time.Second)
	require.Equal(t, time.Second, meter.Pace(time.Hour, false).Interval)
	meter.Add("m", 1, 4, 85*time.Second)
	require.Equal(t, 5*time.Second, meter.Pace(time.Hour, false).Interval)
}
