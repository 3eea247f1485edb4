package handover

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/home"
)

// phasesOf runs a new machine for ten minutes, or until Kafka is the home, and returns the phases that it stores.
func phasesOf(view *View, results map[Op]Result) (phases []home.Phase) {
	var m Machine
	var a Action
	for now := time.Unix(1, 0); now.Unix() < 600 && !view.Record.Phase.AtKafka(); now = now.Add(tick) {
		a = m.Next(now, view, new(results[a.Op]))
		if a.Op == Store {
			view.Record = a.Record
			phases = append(phases, a.Record.Phase)
		}
	}
	return phases
}

// The ACL for want of which the mirror has not written may have been granted since.
func TestANewLeaderTakesNoCommitsOfATopicThatWasNeverMirrored(t *testing.T) {
	for never, want := range map[bool][]home.Phase{true: {home.Unguarded}, false: {home.Returning, home.OnKafka}} {
		for _, strangers := range [][]Member{nil, {{ID: "x"}}} {
			view := runningUnguarded()
			view.Record.Phase, view.NeverMirrored = home.Guarded, never
			require.Equal(t, want, phasesOf(view, map[Op]Result{
				Resume: {Outcome: Lost}, Join: {Outcome: InUse}, Write: {Outcome: InUse},
				Describe: {Kafka: Group{Members: strangers, Spec: view.Own.Spec}},
			}))
		}
	}
}

func TestAnUnprovedGroupLosesItsRecordOnlyIfNothingNeedsIt(t *testing.T) {
	for _, described := range []Outcome{OK, Denied} {
		for _, c := range []struct{ unused, stored, dropped bool }{{true, false, true}, {true, true, false}, {false, false, false}} {
			view := &View{Record: home.Record{Phase: home.OnKafka, Epoch: 1}, Enabled: true, Selected: true, Missing: "an ACL", Unused: c.unused, Stored: c.stored}
			var m Machine
			now := time.Unix(1, 0)
			require.Equal(t, Open, m.Next(now, view, new(Result)).Op)
			require.Equal(t, Describe, m.Next(now, view, new(Result)).Op)
			a := m.Next(now, view, &Result{Outcome: described})
			if c.dropped {
				require.Equal(t, Store, a.Op)
				require.Equal(t, home.None, a.Record.Phase)
			} else {
				require.Equal(t, Action{Op: Wait, Timeout: unprovedPoll}, a)
				require.Equal(t, "an ACL", m.Reason())
			}
		}
	}
}

func TestAGroupWithAHiddenTopicReturnsIfItCan(t *testing.T) {
	for _, phase := range []home.Phase{home.Guarded, home.Unguarded} {
		for bound, want := range map[string][]home.Phase{"": {home.Returning, home.OnKafka}, "it reads a view": nil} {
			view := runningUnguarded()
			view.Hidden, view.Own.Bound = "t", bound
			view.Record.Phase, view.Guard = phase, Guard{Held: phase == home.Guarded, Until: time.Unix(3600, 0), Session: time.Hour}
			require.Equal(t, want, phasesOf(view, map[Op]Result{Resume: {Outcome: Lost}, Join: {Outcome: Denied}}))
		}
	}
}

func TestADeniedReturnForAHiddenTopicBacksOff(t *testing.T) {
	view := runningUnguarded()
	view.Hidden = "t"
	phases := phasesOf(view, map[Op]Result{Resume: {Outcome: Lost}, Join: {Outcome: Denied}, Write: {Outcome: Denied}})
	require.Contains(t, phases, home.Unguarded)
	require.LessOrEqual(t, len(phases), 2*(maxDoublings+1))
}
