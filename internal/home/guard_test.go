package home

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMergeDoesNotWaitForAStaticMemberThatHasMoved(t *testing.T) {
	now := time.Unix(1, 0)
	view := &View{
		Record: Record{Phase: Guarded, Epoch: 1, FromKafka: true}, Enabled: true, Selected: true, Stored: true,
		Guard: Guard{Held: true, Contested: true, Until: now.Add(time.Minute)},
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
