package handover

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/home"
)

func TestMergeDoesNotWaitForAStaticMemberThatHasMoved(t *testing.T) {
	now := time.Unix(1, 0)
	view := &View{
		Record: home.Record{Phase: home.Guarded, Epoch: 1, FromKafka: true}, Enabled: true, Selected: true, Stored: true,
		Guard: Guard{Held: true, Contested: true, Until: now.Add(time.Minute), Session: time.Minute},
		Own:   Group{Members: []Member{{ID: "a", Instance: "pod-0"}, {ID: "b", Instance: "pod-1"}, {ID: "c"}}},
	}
	results := map[Op]Result{Merge: {Outcome: Pending}, Describe: {Kafka: Group{Members: []Member{{ID: "x", Instance: "pod-0"}, {ID: "y"}}}}}
	var m Machine
	var a Action
	for step := 0; step < 10 && a.Remove == nil; step++ {
		a = m.Next(now, view, new(results[a.Op]))
	}
	require.Equal(t, Merge, a.Op)
	require.Equal(t, []string{"a"}, a.Remove)
}

func TestAnEmptyGroupStaysGuardedWhileKafkaWouldDuplicateItsOutput(t *testing.T) {
	view := &View{Record: home.Record{Phase: home.Guarded, Epoch: 1, FromKafka: true}, Enabled: true, Selected: true, Stored: true, Duplicates: true}
	var m Machine
	now := time.Unix(1, 0)
	for ; now.Unix() < 3600; now = now.Add(time.Second) {
		view.Guard = Guard{Held: true, Until: now.Add(time.Minute), Session: time.Minute}
		require.NotEqual(t, Store, m.Next(now, view, new(Result)).Op)
	}
	require.Contains(t, m.Reason(), "--force")
	view.Duplicates = false
	require.Equal(t, home.Returning, m.Next(now, view, new(Result)).Record.Phase)
}

func TestOnlyUnevenLanesHoldUpAReturnWithoutLimit(t *testing.T) {
	for _, members := range [][]Member{{{ID: "a"}}, nil} {
		for outcome, returns := range map[Outcome]bool{OK: true, Pending: true, Uneven: false} {
			view := &View{Record: home.Record{Phase: home.Guarded, Epoch: 1, FromKafka: true}, Enabled: true, Selected: true, Stored: true, Own: Group{Members: members}}
			results := map[Op]Result{Merge: {Outcome: outcome, Error: "a lane is behind"}}
			var m Machine
			var a Action
			for now := time.Unix(1, 0); now.Unix() < 3600 && a.Op != Store; now = now.Add(time.Second) {
				view.Guard = Guard{Held: true, Contested: true, Until: now.Add(time.Minute), Session: time.Minute}
				a = m.Next(now, view, new(results[a.Op]))
			}
			require.Equal(t, returns, a.Record.Phase == home.Returning, "outcome %d, members %v", outcome, members)
			if !returns {
				require.Equal(t, "a member has joined at Kafka; a lane is behind", m.Reason())
			}
		}
	}
}
