package image

import "github.com/coordinatord/coordinatord/keyrange"

// replaySamples adds the records of replays to the others.
func replaySamples(id TopicID, others map[string]Record) map[string]Record {
	rewound := *others["split_image_intervals"].(*GroupImage)
	shared, first := *rewound.Shared, *rewound.Shared.Partitions[0]
	first.ReplayEnd = 5000
	shared.Partitions = append([]*PartitionImage{&first}, shared.Partitions[1:]...)
	rewound.Shared = &shared
	return map[string]Record{
		"split_image_replay": &rewound,
		"shared_update_replay": &RangeUpdate{Group: "billing", Sequence: 305, Changes: []RangeChange{
			{Kind: ChangeReplay, Topic: "orders", ID: id, Range: keyrange.Whole(), Until: -1, Position: keyrange.Position{Offset: 5000, LeaderEpoch: 2}},
		}},
	}
}
