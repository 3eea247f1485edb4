package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane/progress"
	"github.com/coordinatord/coordinatord/keyrange"
)

func TestAWholePartitionHasAReader(t *testing.T) {
	w := newLaneWorld(t)
	w.add(1)
	w.run(2 * time.Second)
	require.False(t, w.image().IsRange())
	want := progress.Reader{Member: w.image().Members[0].MemberID, Slots: keyrange.Whole()}
	require.Equal(t, progress.Readers{{Topic: "t"}: {want}}, w.Leader.Readers(w.group))
}

func TestAWorkerIsNoReader(t *testing.T) {
	w, _, _ := pair(t, rangeConfig())
	require.Empty(t, w.Leader.Readers(w.group))
}
