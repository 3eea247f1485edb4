package image

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestNothingIsLostWhenAViewGrows: whatever a group has not read of a view lies behind its new offsets, however the records were spread before
// and are now; what all partitions had read does not come again.
func TestNothingIsLostWhenAViewGrows(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 5))
		before, factor := 1+r.Int32N(5), 2+r.Int32N(5)
		now := before + 1 + r.Int32N(5)
		virtual := func(partition, hash, size int32) int32 { return partition + size*(hash%(size*factor)/size) }
		u := &ViewUpdate{Name: "v", From: TopicID{1}, ID: TopicID{2}, Size: now * factor, Partitions: before, Starts: make([]int64, now)}
		for p := range u.Starts {
			u.Starts[p] = r.Int64N(5)
		}
		const end = 40
		committed := map[int32]int64{}
		commit := &OffsetCommit{Group: "g", Precondition: Precondition{Simple: true}, CommitTime: 7, ExpireTime: -1, Topics: []OffsetTopic{{Name: "v", ID: TopicID{1}}}}
		for v := range before * factor {
			if r.IntN(8) == 0 {
				continue
			}
			committed[v] = r.Int64N(end)
			commit.Topics[0].Partitions = append(commit.Topics[0].Partitions, OffsetPartition{Partition: v, Offset: committed[v], Metadata: "m"})
		}
		m := New(nil)
		m.Apply(&TopicUpsert{Name: "v", ID: TopicID{1}, Partitions: before * factor})
		m.Apply(&OffsetCommit{Group: "other", Precondition: Precondition{Simple: true}, Topics: []OffsetTopic{{Name: "t", ID: TopicID{3}, Partitions: []OffsetPartition{{Offset: 5}}}}})
		m.Apply(commit)
		m.Apply(u)
		require.NoError(t, m.Check())
		im := m.groups["g"]
		_, old := im.TopicIndex("v", u.From)
		require.False(t, old)
		at, some := im.TopicIndex("v", u.ID)
		if len(committed) == 0 {
			require.False(t, some)
			continue
		}
		for p := range now {
			least, missing := int64(end), p >= before
			for v := p; v < before*factor && p < before; v += before {
				if o, ok := committed[v]; ok {
					least = min(least, o)
				} else {
					missing = true
				}
			}
			for range 50 {
				hash, offset := r.Int32(), u.Starts[p]+r.Int64N(end)
				o, ok := im.Topics[at].Get(virtual(p, hash, now))
				if !ok {
					require.Equal(t, int64(end), least, "something was committed of partition %d", p)
					continue
				}
				if p >= before {
					require.Equal(t, u.Starts[p], o.Offset, "nobody has read a new partition")
					continue
				}
				if from, had := committed[virtual(p, hash, before)]; !had || from <= offset {
					require.LessOrEqual(t, o.Offset, offset, "seed %d: the record %d of partition %d is lost", seed, offset, p)
				}
				if !missing {
					require.Equal(t, max(least, u.Starts[p]), o.Offset)
				}
			}
		}
		require.Equal(t, "v", im.Topics[at].Topic.Name)
		require.Equal(t, u.ID, m.topics["v"].ID, "whoever asks for all offsets gets these")
		require.Equal(t, 1, m.groups["other"].Topics[0].count)
	}
}

// TestNothingIsCarriedOverToAnotherTopic: offsets of a topic that was deleted would skip records of the next one of its name.
func TestNothingIsCarriedOverToAnotherTopic(t *testing.T) {
	m := New(nil)
	m.Apply(&OffsetCommit{Group: "g", Precondition: Precondition{Simple: true}, Topics: []OffsetTopic{{Name: "v", ID: TopicID{1}, Partitions: []OffsetPartition{{Offset: 5}}}}})
	require.Equal(t, 1, m.Apply(&ViewUpdate{Name: "v", From: TopicID{1}, ID: TopicID{2}, Size: 4, Partitions: 2}).Removed)
	require.Empty(t, m.groups["g"].Topics)
	require.NoError(t, m.Check())
}

// TestReadersBeginNewPartitionsAtTheirStart: whether a group reads a view shows in its offsets, its transactions or its members.
func TestReadersBeginNewPartitionsAtTheirStart(t *testing.T) {
	m, id := New(nil), TopicID{1}
	commit := func(group string, id TopicID, partition int32) {
		m.Apply(&OffsetCommit{Group: group, Precondition: Precondition{Simple: true}, CommitTime: 7, ExpireTime: -1, Topics: []OffsetTopic{
			{Name: "v", ID: id, Partitions: []OffsetPartition{{Partition: partition, Offset: 99}}},
		}})
	}
	join := func(group string, metadata ...byte) {
		m.Apply(&GroupMeta{
			Group: group, Sequence: 1, Phase: PhaseStable, Generation: 1, ProtocolType: "consumer", Protocol: "range", Leader: "a", StateTime: 7,
			Members: []MemberImage{{MemberID: "a", Protocols: []Protocol{{Name: "range", Metadata: metadata}}}},
		})
	}
	commit("stopped", id, 0)
	commit("ahead", id, 3)
	commit("of a deleted view", TopicID{9}, 0)
	join("subscribed", 0, 0, 0, 0, 0, 1, 0, 1, 'v', 255, 255, 255, 255)
	join("of another topic", 0, 0, 0, 0, 0, 1, 0, 1, 't', 255, 255, 255, 255)
	join("unreadable", 1)
	m.Apply(&GroupImage{Meta: GroupMeta{Group: "staged"}, Staged: []Staged{{Txn: Txn{ProducerID: 1}, Time: 7, Partitions: []StagedPartition{{Topic: "v", ID: id}}}}})
	m.Apply(&ViewGrowth{Name: "v", ID: id, First: 2, Size: 6, Starts: []int64{0, 5}})
	require.NoError(t, m.Check())
	got := map[string]map[int32]int64{}
	for _, im := range m.order {
		if at, ok := im.TopicIndex("v", id); ok {
			got[im.Name] = map[int32]int64{}
			im.Topics[at].Each(func(partition int32, o Offset) {
				got[im.Name][partition] = o.Offset
				require.EqualValues(t, 7, o.CommitTime)
			})
		}
	}
	require.Equal(t, map[string]map[int32]int64{
		"stopped":    {0: 99, 2: 0, 3: 5, 4: 0, 5: 5},
		"ahead":      {2: 0, 3: 99, 4: 0, 5: 5},
		"subscribed": {2: 0, 3: 5, 4: 0, 5: 5},
		"staged":     {2: 0, 3: 5, 4: 0, 5: 5},
	}, got)
}
