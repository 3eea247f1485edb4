package coordinator

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/keyrange"
)

func TestATaskWithoutARecordBelowItsLevelIsAdvanced(t *testing.T) {
	for name, tt := range map[string]struct {
		stored, firstRecord int64
		moved               bool
	}{
		"no commit":                   {-1, 50, true},
		"no commit, and a record":     {-1, 49, false},
		"its records are deleted":     {10, 60, true},
		"one of its records survives": {10, 49, false},
	} {
		o := viewOffset{stored: keyrange.Position{Offset: tt.stored, LeaderEpoch: -1}, level: &scale.Level{End: 50}}
		first := cursor.Next{Offset: tt.firstRecord, Found: true}
		r := cursor.Result{Bounds: watch.Bounds{Start: 20, High: 90}, Next: []cursor.Next{first, first}}
		if tt.stored >= 0 {
			r.Next[0].Offset = tt.stored
		}
		m, moved := o.move(&r)
		require.Equal(t, tt.moved, moved, name)
		if moved {
			require.Equal(t, tt.firstRecord, m.To, name)
		}
	}
}
