package handover

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/home"
)

// decisions runs a machine for a minute, or until it stores a record. It returns the operations, and the last action.
func decisions(m *Machine, view *View, results map[Op]Result) (ops []Op, a Action) {
	for now := time.Unix(1, 0); now.Unix() < 60 && a.Op != Store; now = now.Add(100 * time.Millisecond) {
		view.Guard.Until, view.Guard.Session = now.Add(time.Minute), time.Minute
		a = m.Next(now, view, new(results[a.Op]))
		ops = append(ops, a.Op)
	}
	return ops, a
}

func TestKafkaNeverBecomesTheHomeOfAScaledApplication(t *testing.T) {
	newcomer := map[Op]Result{Describe: {Kafka: Group{Members: []Member{{ID: "x"}}, HasGuard: true}}}
	stopped := func(phase home.Phase) *View {
		return &View{
			Record: home.Record{Phase: phase, Epoch: 1}, Enabled: true, Selected: true, Mirrored: true, Stored: true, Scaled: true,
			Guard: Guard{Held: true, Contested: true}, Own: Group{Bound: "it is scaled"},
		}
	}
	var m Machine
	ops, _ := decisions(&m, stopped(home.Guarded), newcomer)
	require.NotContains(t, ops, Store)
	require.NotContains(t, ops, Leave)
	require.Contains(t, m.Reason(), "streams undo")

	// The newcomer has joined while the guard member of the empty group was leaving.
	_, a := decisions(new(Machine), stopped(home.Returning), newcomer)
	require.Equal(t, home.Guarded, a.Record.Phase)
}

func TestAnUnfitGuardMemberIsReplacedOnlyWhileNobodyWaits(t *testing.T) {
	for _, contested := range []bool{false, true} {
		view := &View{
			Record: home.Record{Phase: home.Guarded, Epoch: 1}, Enabled: true, Selected: true, Mirrored: true, Stored: true,
			Guard: Guard{Held: true, Unfit: true, Contested: contested}, Own: Group{Members: []Member{{ID: "a"}}, Bound: "it is a Kafka Streams application"},
		}
		ops, _ := decisions(new(Machine), view, map[Op]Result{Describe: {Kafka: Group{Members: []Member{{ID: "x"}}, HasGuard: true}}})
		if contested {
			require.NotContains(t, ops, Join)
		} else {
			require.Contains(t, ops, Join)
		}
	}
}
