package image

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
	"github.com/coordinatord/coordinatord/keyrange"
)

// laneSamples adds the records of lanes to the others.
func laneSamples(id TopicID, others map[string]Record) map[string]Record {
	member := lane.Client{ID: "billing", Host: "/10.0.0.1"}
	half, deepest := keyrange.Range{Lo: 1 << 31, Hi: 1<<32 - 1}, keyrange.Range{Lo: 3 << 16, Hi: 4<<16 - 1}
	split := *others["shared_image"].(*GroupImage)
	shared, first := *split.Shared, *split.Shared.Partitions[0]
	first.Lanes = &LaneImage{Starts: []uint32{0, 1 << 30, 1 << 31}, Verified: keyrange.Position{Offset: 1200, LeaderEpoch: 4}}
	shared.Partitions = append([]*PartitionImage{&first}, shared.Partitions[1:]...)
	split.Shared = &shared
	odd, oddShared, oddFirst := split, shared, first
	oddFirst.Lanes = &LaneImage{Starts: []uint32{0, 77, 78, 1 << 31}, Verified: first.Lanes.Verified}
	oddShared.Partitions = append([]*PartitionImage{&oddFirst}, shared.Partitions[1:]...)
	odd.Shared = &oddShared
	slot := keyrange.Range{Lo: 77, Hi: 77}
	diff := &lane.Diff{
		Topic: "orders", ID: id, Sequence: 301, Partitions: 3, First: 100, NextFirst: 2000, Retired: true, Moved: []string{"billing"},
		Numbered: []lane.Numbered{{Number: 2001, Range: half}, {Number: 2075, Partition: 2, Range: slot}},
		Shown:    []lane.ScopedClient{{Client: member, Count: 2112, Reach: 1}}, Hidden: []lane.Client{{ID: "any"}}, Released: []string{"billing"},
		Holds: []lane.Hold{{
			Group: "billing", Partition: 2, Ranges: []keyrange.Range{slot, half}, Offset: 1300, Until: 1764442800123, Clients: []lane.Client{member},
		}},
	}
	serial := &lane.Table{First: 100, Lanes: []lane.Lane{{Range: deepest}}}
	noted, notedShared, notedFirst := split, shared, first
	notedFirst.Commits = []LaneCommit{
		{Range: half, Offset: 1100, Metadata: "done: 1103", Frontier: 1102},
		{Range: keyrange.Range{Hi: 1<<30 - 1}, Offset: 1200, Metadata: "node-1", Constant: true, Frontier: 1200},
	}
	notedShared.Partitions = append([]*PartitionImage{&notedFirst}, shared.Partitions[1:]...)
	noted.Shared = &notedShared
	noted.Staged = []Staged{{Txn: Txn{TransactionalID: "tx"}, Partitions: []StagedPartition{
		{Topic: "orders", ID: id, Ranges: []StagedRange{{Range: half}}, Rewinds: true},
	}}}
	txn, txnShared, txnFirst := split, shared, first
	txnFirst.Lanes = &LaneImage{Starts: first.Lanes.Starts, Verified: first.Lanes.Verified, Transactional: true}
	txnShared.Partitions = append([]*PartitionImage{&txnFirst}, shared.Partitions[1:]...)
	txn.Shared = &txnShared
	invoices, ordered := order.Rule{By: order.Header, Header: "invoice", Together: true}, split
	ordered.Order = invoices
	byRule := &lane.Table{Topic: "orders", ID: id, Sequence: 1, Partitions: 1, First: 100, Numbered: []lane.Numbered{
		{Number: 100, Range: half}, {Number: 175, Range: half, Order: invoices}, {Number: 176, Range: half, Order: order.Rule{By: order.None}},
	}}
	return map[string]Record{
		"lane_order":                &LaneOrder{Group: "billing", Rule: order.Default, Keyed: []KeyedSpan{{Topic: "orders", ID: id, Partition: 1, From: 100, To: 250}}},
		"ordered_image":             &ordered,
		"ordered_table":             &LaneTable{byRule},
		"ordered_diff":              &LaneDiff{new(lane.Table).DiffTo(byRule)},
		"split_image_transactional": &txn,
		"lane_switch_no_merge":      &LaneSwitch{Group: "billing", Mode: lane.Off, Options: &lane.Options{NoMerge: true, ParkAfter: lane.MinParkAfter}, Level: true, V2: true},
		"lane_switch_newer_options": &LaneSwitch{Group: "billing", Mode: lane.On, V2: true, Options: &lane.Options{
			NoBalance: true, OrderBy: "header:invoice", KeylessSpread: true, MaxRate: 60,
			RetryAfter: []time.Duration{time.Second, time.Minute}, SkipTo: "orders-dead", MaxSkips: 3,
		}},
		"lane_switch_level": &LaneSwitch{Group: "billing", Mode: lane.Off, Options: &lane.Options{}, Level: true},
		"shared_update_transactional": &RangeUpdate{Group: "billing", Sequence: 303, Changes: []RangeChange{
			{Kind: ChangeTransactional, Topic: "orders", ID: id, Range: keyrange.Whole(), Until: -1},
		}},
		"lane_commit_image": &noted,
		"shared_commit_verbatim": &RangeCommit{Group: "billing", MaxSteps: 64, Topics: []RangeTopic{{Name: "orders", ID: id, Partitions: []RangePartition{
			{Position: keyrange.Position{Offset: -2, LeaderEpoch: -1}, Verbatim: true},
			{
				Partition: 2, Form: CommitFine, Entries: []keyrange.CommitRange{{Range: half, Lease: 7, Position: first.Lanes.Verified}},
				Position: keyrange.Position{Offset: 1100, LeaderEpoch: -1}, Metadata: "done: 1103", End: 1200, Verbatim: true,
			},
		}}}},
		"lane_diff":             &LaneDiff{diff},
		"lane_table_extended":   &LaneTable{serial.With(diff)},
		"split_image_intervals": &odd,
		"lane_table": &LaneTable{&lane.Table{
			Topic: "orders", ID: id, Sequence: 300, Partitions: 3, First: 100,
			Lanes: []lane.Lane{{Partition: 2, Range: half}, {Range: deepest}},
			Scope: []lane.ScopedClient{{ID: "any", Count: 192}, {Client: member, Count: 128}},
			Holds: []lane.Hold{{Group: "billing", Partition: 2, Offset: 1200, Until: 1764442800123, Clients: []lane.Client{member}}},
		}},
		"lane_switch":         &LaneSwitch{Group: "billing", Mode: lane.NoMerge},
		"lane_switch_options": &LaneSwitch{Group: "billing", Mode: lane.On, Options: &lane.Options{Force: true, DeadLetterTopics: []string{"failed", "retry"}}},
		"split_image":         &split,
		"shared_update_split_empty": &RangeUpdate{Group: "billing", Sequence: 302, Changes: []RangeChange{
			{Kind: ChangeSplitEmpty, Topic: "orders", ID: id, Partition: 1, Range: half, Until: -1, Position: first.Lanes.Verified},
		}},
		"lane_guard": &LaneTrust{Group: "billing", Memory: trust.Memory{
			State: trust.BackedOff, FallBacks: 1, Pace: trust.Pace{Commits: true, Interval: 5 * time.Second},
			Kept: []trust.Kept{{
				Until: 1764442800123,
				Kind:  lane.FellBack, Cause: lane.CauseUnfetched, Topic: "orders", Member: "billing-1", Restraint: lane.NoSplit, Text: "not fetched",
			}},
			Merges: []trust.Merge{{Topic: "orders", ID: id, Partition: 2, Offset: 1200}},
		}},
		"lane_diff_whole_hold": &LaneDiff{&lane.Diff{Topic: "orders", ID: id, Sequence: 302, Partitions: 3, First: 100, Holds: []lane.Hold{
			{Group: "billing", Partition: 2, Ranges: []keyrange.Range{keyrange.Whole()}, Until: 1764442800123, Clients: []lane.Client{member}},
		}}},
		"lane_guard_starts": &LaneTrust{Group: "billing", Memory: trust.Memory{
			State: trust.OnTrial, Resumed: true, Undos: []trust.Undo{{Topic: "orders", ID: id, Partition: 2, Offset: 143, Owner: "billing-1"}},
		}},
		"lane_guard_told": &LaneTrust{Group: "billing", Memory: trust.Memory{
			Resumed: true, Told: []trust.Merge{{Topic: "orders", ID: id, Partition: 2, Offset: 749}},
		}},
		"shared_update_commit_start": &RangeUpdate{Group: "billing", Sequence: 303, Changes: []RangeChange{
			{Kind: ChangeCommitStart, Topic: "orders", ID: id, Partition: 1, Until: -1},
		}},
		"shared_update_lanes": &RangeUpdate{Group: "billing", Sequence: 301, Changes: []RangeChange{
			{Kind: ChangeOpenUncommitted, Topic: "orders", ID: id, Partition: 1, Until: -1},
			{Kind: ChangeAdvance, Topic: "orders", ID: id, Partition: 2, Range: half, Until: 1100, Position: first.Lanes.Verified},
			{Kind: ChangeVerify, Topic: "orders", ID: id, Partition: 2, Until: -1, Position: first.Lanes.Verified},
			{Kind: ChangeMerge, Topic: "orders", ID: id, Partition: 2, Until: -1},
		}},
	}
}

func TestALaneTableLivesAsLongAsItsTopicID(t *testing.T) {
	st, id := New(nil), TopicID{1}
	table := &lane.Table{Topic: "t", ID: id, Sequence: 1, Partitions: 1, First: 100}
	require.True(t, st.Apply(&LaneTable{table}).Stale, "the topic is not known")
	st.Apply(&TopicUpsert{Name: "t", ID: id, Partitions: 1})
	require.False(t, st.Apply(&LaneTable{table}).Stale)
	require.True(t, st.Apply(&LaneTable{table}).Stale, "its sequence is taken")
	st.Apply(&LaneSwitch{Group: "g", Mode: lane.On})

	copied := make(map[Key]Record)
	materialise(st, copied)
	require.Equal(t, st.Hash(), rebuilt(copied).Hash())
	require.Equal(t, table, rebuilt(copied).LaneTable("t"))

	st.Apply(&TopicUpsert{Name: "t", ID: TopicID{2}, Partitions: 1})
	st.Apply(&LaneSwitch{Group: "g"})
	require.Nil(t, st.LaneTable("t"))
	materialise(st, copied)
	require.Len(t, copied, 1, "only the topic is left")
}
