package main

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

func TestInspectedRangesAreCutByDrains(t *testing.T) {
	var o keyrange.Ownership
	require.NoError(t, o.Grant(keyrange.Range{Lo: 10, Hi: 99}, keyrange.Owner{Worker: 4, Lease: 7}))
	p := &image.PartitionImage{Owners: o.Clone(), Drains: []image.DrainImage{
		{Range: keyrange.Range{Lo: 10, Hi: 19}, Worker: 4, Lease: 7, Until: 5}, {Range: keyrange.Range{Lo: 30, Hi: 39}, Worker: 4, Lease: 7, Until: -1, Returning: true},
	}}
	until, since := int64(5), "1970-01-01T00:00:00.000Z"
	require.Equal(t, []inspectRange{
		{Hi: 9, State: event.RangeFree},
		{Lo: 10, Hi: 19, Number: 4, Worker: "w", Lease: 7, State: event.RangeDraining, Since: since, Until: &until},
		{Lo: 20, Hi: 29, Number: 4, Worker: "w", Lease: 7, State: event.RangeOwned},
		{Lo: 30, Hi: 39, Number: 4, Worker: "w", Lease: 7, State: event.RangeReturning, Since: since},
		{Lo: 40, Hi: 99, Number: 4, Worker: "w", Lease: 7, State: event.RangeOwned},
		{Lo: 100, Hi: math.MaxUint32, State: event.RangeFree},
	}, inspectedRanges(p, map[uint32]string{4: "w"}))
}

func TestRecordsOfRangeGroupsInALine(t *testing.T) {
	require.Equal(t, `SharedUpdate group="g" sequence=4 generation=2 members=0 removed=1 applied=1 end grant=2 drain=1`, recordText(&image.RangeUpdate{
		Group: "g", Sequence: 4, Generation: 2, Removed: []string{"x"}, Applied: []string{"a"}, End: true,
		Changes: []image.RangeChange{{Kind: image.ChangeGrant}, {Kind: image.ChangeDrain}, {Kind: image.ChangeGrant}},
	}))
	require.Equal(t, `RangeCommit group="g" generation=3 member="m" topics=1 partitions=2 ranges=2 releases=1`, recordText(&image.RangeCommit{
		Group: "g", Precondition: image.Precondition{Generation: 3, MemberID: "m"},
		Topics: []image.RangeTopic{{Partitions: []image.RangePartition{{Entries: []keyrange.CommitRange{{Release: true}, {}}}, {}}}},
	}))
}
