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

func TestANewLeaderTakesNoCommitsOfATopicThatCannotBeMirrored(t *testing.T) {
	for rights, want := range map[Outcome][]home.Phase{Denied: {home.Unguarded}, OK: {home.Returning, home.OnKafka}} {
		for _, strangers := range [][]Member{nil, {{ID: "x"}}} {
			view := runningUnguarded()
			view.Record.Phase, view.NeverMirrored = home.Guarded, true
			require.Equal(t, want, phasesOf(view, map[Op]Result{
				Resume: {Outcome: Lost}, Probe: {Outcome: rights}, Join: {Outcome: rights}, Write: {Outcome: InUse},
				Describe: {Kafka: Group{Members: strangers, Spec: view.Own.Spec}},
			}))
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
