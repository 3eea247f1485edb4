package image

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/keyrange"
)

var (
	advanceOf200 = Advance{Origin: keyrange.Position{Offset: 200, LeaderEpoch: 3}, Evidence: keyrange.Position{Offset: 520, LeaderEpoch: 5}, EvidenceAt: 1764442800123}
	firstOffset  = Advance{First: true, Origin: keyrange.Position{Offset: 7, LeaderEpoch: -1}, Evidence: advanceOf200.Evidence}
)

func advanceSamples(id TopicID, meta *GroupMeta) map[string]Record {
	return map[string]Record{
		"offset_advance": &OffsetRest{Group: "billing", Set: true, Reversible: true, Topics: []RestedTopic{{
			Name: "orders.x8", ID: id, Partitions: []RestedPartition{
				{Partition: 2, From: -1, To: 520, LeaderEpoch: 4, Advance: firstOffset},
				{Partition: 3, From: 300, To: 500, LeaderEpoch: 4, Advance: advanceOf200},
			},
		}}},
		"group_image_advanced": &GroupImage{Meta: *meta, Topics: []StoredTopic{{Name: "orders.x8", ID: id, Partitions: []StoredOffset{
			{Partition: 0, LeaderEpoch: 4, Offset: 10, ExpireTime: -1},
			{Partition: 2, LeaderEpoch: 4, Offset: 520, ExpireTime: -1, Advance: &firstOffset},
			{Partition: 3, LeaderEpoch: 4, Offset: 500, Metadata: "m", ExpireTime: -1, Advance: &advanceOf200},
		}}}},
	}
}

// advancedGroup has committed 200 for partition 1 of a view, which was advanced to 500.
type advancedGroup struct{ *State }

func newAdvancedGroup(t *testing.T) advancedGroup {
	g := advancedGroup{New(nil)}
	g.commit(200)
	require.Zero(t, g.move(1, 200, 500, advanceOf200))
	return g
}

func (g advancedGroup) commit(offset int64) {
	g.Apply(&OffsetCommit{Group: "g", Precondition: Precondition{Simple: true}, CommitTime: 5, ExpireTime: -1, Topics: []OffsetTopic{{
		Name: "v", ID: TopicID{1}, Partitions: []OffsetPartition{{Partition: 1, Offset: offset, LeaderEpoch: 3}},
	}}})
}

func (g advancedGroup) move(partition int32, from, to int64, a Advance) Outcome {
	return g.Apply(&OffsetRest{Group: "g", Set: true, Reversible: true, Topics: []RestedTopic{{
		Name: "v", ID: TopicID{1}, Partitions: []RestedPartition{{Partition: partition, From: from, To: to, LeaderEpoch: 3, Advance: a}},
	}}})
}

func (g advancedGroup) requireOffset(t *testing.T, partition int32, offset int64, a *Advance) {
	t.Helper()
	offsets := g.Group("g").Topics[0]
	o, _ := offsets.Get(partition)
	require.Equal(t, offset, o.Offset)
	require.Equal(t, a, offsets.Advance(o))
}

func TestAdvancesAreTakenBackAfterARestore(t *testing.T) {
	g := newAdvancedGroup(t)
	require.Zero(t, g.move(700, -1, 520, firstOffset))
	restored := advancedGroup{New(nil)}
	g.TakeDirty(func(_ Key, r Record) {
		decoded, err := DecodeRecord(AppendRecord(nil, r))
		require.NoError(t, err)
		restored.Apply(decoded)
	})
	require.Equal(t, g.Hash(), restored.Hash())
	require.Zero(t, restored.move(1, 500, 200, advanceOf200))
	require.Zero(t, restored.move(700, 520, -1, firstOffset))

	untouched := advancedGroup{New(nil)}
	untouched.commit(200)
	require.Equal(t, untouched.Hash(), restored.Hash())
}

func TestRepeatedCommitKeepsTheAdvance(t *testing.T) {
	g := newAdvancedGroup(t)
	g.commit(200)
	g.requireOffset(t, 1, 500, &advanceOf200)
	g.commit(201)
	g.requireOffset(t, 1, 201, nil)
	g.commit(200)
	g.requireOffset(t, 1, 200, nil)
}

func TestCommitOfTheAdvancedOffsetIsNotTakenBack(t *testing.T) {
	g := newAdvancedGroup(t)
	g.commit(500)
	require.True(t, g.move(1, 500, 200, advanceOf200).Stale)
	g.requireOffset(t, 1, 500, nil)
}

func TestRenumberingKeepsTheAdvanceOfAnUnchangedPartition(t *testing.T) {
	g := newAdvancedGroup(t)
	require.Zero(t, g.move(2, -1, 520, firstOffset))
	g.Apply(&ViewUpdate{
		Name: "v", From: TopicID{1}, ID: TopicID{2}, Size: 4, Partitions: 1, Starts: []int64{0, 0},
		growths: []view.Growth{{First: 2, Partitions: 2, Factor: 2}},
	})
	g.requireOffset(t, 1, 520, &firstOffset)
	require.True(t, g.move(1, 520, 600, firstOffset).Stale, "the move was decided for the former id")
}
