package image

import (
	"math"

	"github.com/coordinatord/coordinatord/keyrange"
)

// txnSamples builds the samples of transactions on those of the records that they embed.
func txnSamples(id TopicID, others map[string]Record) map[string]Record {
	v1 := Txn{TransactionalID: "billing-1", ProducerID: 4000, ProducerEpoch: 3, Partition: 17, Floor: 912, Start: 1764442800001}
	v2 := Txn{TransactionalID: "billing-2", ProducerID: math.MaxInt64, ProducerEpoch: math.MaxInt16, EpochGrows: true, Partition: 49}
	staged := *others["group_image"].(*GroupImage)
	staged.Staged = []Staged{
		{Txn: v1, Time: 1764442800123, Partitions: []StagedPartition{
			{Topic: "orders", ID: id, Partition: 1, LeaderEpoch: 4, Offset: 20, Metadata: "m", Overtaken: true},
		}},
		{Txn: v2, Time: 1764442800124, Partitions: []StagedPartition{{
			Topic: "orders", Partition: 2, LeaderEpoch: -1, Offset: 30,
			Ranges: []StagedRange{
				{keyrange.Range{Lo: 0, Hi: 99}, keyrange.Position{Offset: 35, LeaderEpoch: 4}},
				{keyrange.Range{Lo: 200, Hi: math.MaxUint32}, keyrange.Position{Offset: 30, LeaderEpoch: -1}},
			},
		}}},
	}
	return map[string]Record{
		"txn_stage":    &TxnStage{Txn: v1, Commit: *others["range_commit_one"].(*RangeCommit)},
		"txn_end":      &TxnEnd{Decisions: []Decision{{v1, TxnCommitted}, {v2, TxnAborted}, {Txn{}, TxnUnknown}}},
		"staged_image": &staged,
	}
}
