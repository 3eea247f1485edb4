package image

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

// replaySamples adds the records of replays to the others.
func replaySamples(id TopicID, others map[string]Record) map[string]Record {
	rewound := *others["split_image_intervals"].(*GroupImage)
	shared, first := *rewound.Shared, *rewound.Shared.Partitions[0]
	first.Rewound = []Rewound{{keyrange.Whole(), 4000, 5000}, {keyrange.Range{Lo: 16, Hi: 31}, 5200, 5200}}
	shared.Partitions = append([]*PartitionImage{&first}, shared.Partitions[1:]...)
	rewound.Shared = &shared
	return map[string]Record{
		"split_image_replay": &rewound,
		"shared_update_replay": &RangeUpdate{Group: "billing", Sequence: 305, Changes: []RangeChange{
			{Kind: ChangeReplay, Topic: "orders", ID: id, Range: keyrange.Whole(), Until: 4000, Position: keyrange.Position{Offset: 5000, LeaderEpoch: 2}},
		}},
	}
}

func TestRewoundOffsetsAreBoundedAndNotForgotten(t *testing.T) {
	var p PartitionImage
	slots := keyrange.Range{Lo: 16, Hi: 31}
	for i := range int64(100) {
		p.addRewound(Rewound{slots, 10 * i, 10 * i})
	}
	require.Len(t, p.Rewound, maxRewound)
	for i := range int64(100) {
		require.True(t, p.WasRewound(slots, 10*i))
	}
	require.False(t, p.WasRewound(slots, 989))
	require.False(t, p.WasRewound(keyrange.Range{Lo: 0, Hi: 15}, 990))
}
