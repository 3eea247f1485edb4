package image

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/home"
)

func homeSample() *Home {
	return &Home{
		Group: "billing", Previous: 1764442700000,
		Phase: home.TakingOver, Epoch: 1764442800123, Since: 1764442700000, FromKafka: true,
		Spec: home.Spec{Consumer: true, Assignors: []string{"range"}, Topics: []string{"orders", "refunds"}, ClientIDs: []string{"a"}},
	}
}

func TestHomeReplacesOnlyItsPredecessor(t *testing.T) {
	var st State
	saved := func() map[Key]Record {
		values := make(map[Key]Record)
		st.TakeDirty(func(key Key, r Record) { values[key] = r })
		return values
	}
	first, key := homeSample(), Key{KindHome, "billing"}
	require.False(t, st.Apply(first).Stale)
	require.Equal(t, map[Key]Record{key: first}, saved())

	require.True(t, st.Apply(&Home{Group: "billing", Record: first.Successor(home.OnKafka, 0)}).Stale)
	require.Equal(t, first, st.Home("billing"))
	require.Empty(t, saved())

	require.False(t, st.Apply(&Home{Group: "billing", Previous: first.Epoch, Record: first.Successor(home.None, 0)}).Stale)
	require.Nil(t, st.Home("billing"))
	require.Equal(t, map[Key]Record{key: nil}, saved())
}
