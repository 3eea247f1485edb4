package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/load"
)

func TestAGroupIsStableOnlyWhenEveryMemberHasItsShare(t *testing.T) {
	o, a, b := newOwnership(2), &load.Consumer{}, &load.Consumer{}
	stableAfter := func(m *load.Consumer, epoch int32, partitions ...int32) bool {
		m.Epoch, m.Partitions = epoch, partitions
		require.NoError(t, o.update(m))
		return o.stable()
	}
	require.True(t, stableAfter(a, 2, 0, 1))
	require.False(t, stableAfter(b, 2), "a new member with the old epoch and no partition")
	require.False(t, stableAfter(a, 2, 0), "a partition without an owner")
	require.False(t, stableAfter(b, 3, 1), "a member in the old epoch")
	require.True(t, stableAfter(a, 3, 0))

	b.Partitions = []int32{0, 1}
	require.ErrorContains(t, o.update(b), "two owners")
}
