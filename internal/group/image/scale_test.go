package image

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

func scaledAppSample() *ScaledApp {
	return &ScaledApp{Previous: 1764442700000, App: &scale.App{
		Name: "billing", Sequence: 1764442800123, Phase: scale.Cut, Since: 1764442800000, Factor: 1, Target: 2, ClientIDs: []string{"bill"}, Note: "n",
		Inputs:     []scale.Input{{Topic: "orders", ID: TopicID{1}, Partitions: 2, Repartition: true}},
		Changelogs: []scale.Changelog{{Topic: "billing-sums-changelog", ID: TopicID{2}, Partitions: 2, Ends: []int64{300, 0}}},
	}}
}

func laterScaledAppSample() *ScaledApp {
	return &ScaledApp{App: &scale.App{
		Name: "billing", Sequence: 1, Phase: scale.Open, Factor: 4, Target: 4, ClientIDs: []string{"bill"}, SparesDefaults: true, AcceptsLate: true,
		Refused: "billing-x-changelog",
		Inputs: []scale.Input{
			{Topic: "billing-x-repartition", ID: TopicID{2}, Partitions: 2, Repartition: true, Base: 2, Retired: true},
			{Topic: "orders", ID: TopicID{1}, Partitions: 2, Growths: 1, Levels: []scale.Level{{FormerCount: 1, End: 300}}},
		},
	}}
}

func TestTasksGoOnFromTheirLevelAfterAGrowth(t *testing.T) {
	st := New(nil)
	st.Apply(laterScaledAppSample())
	for task, offset := range []int64{304, 7, 302, 7, 301, 7, -1, 7} {
		topic := &OffsetTopic{Name: "orders", ID: TopicID{1}, Partitions: []OffsetPartition{{Partition: int32(task), Offset: offset}}}
		st.putTopic(st.imageOf("billing"), topic, 1, -1, false)
	}
	o := st.Group("billing").Topics[0]
	o.setAdvance(1, &Advance{})
	o.setAdvance(2, &Advance{})
	grown := laterScaledAppSample()
	grown.Previous = 1
	gives := func(want []int64, wantAdvanced ...int32) {
		st.Apply(grown)
		var offsets []int64
		var advanced []int32
		o.Each(func(task int32, p Offset) {
			offsets = append(offsets, p.Offset)
			if o.Advance(p) != nil {
				advanced = append(advanced, task)
			}
		})
		require.Equal(t, want, offsets)
		require.Equal(t, wantAdvanced, advanced)
	}
	grown.Inputs[1].Partitions, grown.Inputs[1].Growths = 3, 2
	gives([]int64{304, 7, 0, 302, 7, 0, 301, 7, 0, -1, 7, 0}, 3)
	grown.Inputs[1].Levels = nil
	gives([]int64{300, 7, 0, 300, 7, 0, 300, 7, 0, 300, 7, 0})
}

func TestTheInternalTopicsOfALongerIDAreNoState(t *testing.T) {
	st := New(nil)
	st.imageOf("shop-audit").Protocol = "stream"
	st.imageOf("shop-sums").Protocol = "range"
	for topic, want := range map[string]bool{"shop-audit-x-changelog": false, "shop-audit-changelog": true, "shop-sums-x-repartition": true, "shop-x": false} {
		require.Equal(t, want, st.OwnsInternalTopic("shop", topic), topic)
	}
}

func scaleBilling(st *State, phase scale.Phase, factor int32) Outcome {
	r := scaledAppSample()
	r.Previous = 0
	if old := st.App("billing"); old != nil {
		r.Previous = old.Sequence
	}
	r.Sequence = r.Previous + 1
	r.Phase = phase
	r.Factor = factor
	r.Target = factor
	if phase == scale.None {
		r.Inputs = nil
	}
	return st.Apply(r)
}

func TestTasksInheritOffsets(t *testing.T) {
	st := New(nil)
	put := func(partition int32, offset int64) {
		topic := &OffsetTopic{Name: "orders", ID: TopicID{1}, Partitions: []OffsetPartition{{Partition: partition, Offset: offset, Metadata: "time"}}}
		st.putTopic(st.imageOf("billing"), topic, 1, -1, false)
	}
	offsets := func() map[int32]int64 {
		all, o := make(map[int32]int64), st.Group("billing").Topics[0]
		o.Each(func(partition int32, p Offset) {
			all[partition] = p.Offset
			metadata, _ := o.Extra(p)
			require.Equal(t, "time", metadata)
		})
		return all
	}
	put(0, 10)
	scaleBilling(st, scale.Draining, 1)
	scaleBilling(st, scale.Shown, 2)
	require.Equal(t, map[int32]int64{0: 10, 2: 10}, offsets())

	put(0, 30)
	put(1, 5)
	scaleBilling(st, scale.Shown, 4)
	require.Equal(t, map[int32]int64{0: 30, 1: 5, 2: 10, 4: 30, 5: 5, 6: 10}, offsets())

	put(4, 40)
	restored := New(nil)
	st.TakeDirty(func(_ Key, r Record) { require.False(t, restored.Apply(r).Stale) })
	require.Equal(t, st.Hash(), restored.Hash(), "a restore must not inherit again")

	scaleBilling(st, scale.None, 1)
	require.Nil(t, st.App("billing"))
	require.Equal(t, map[int32]int64{0: 10}, offsets(), "partition 3 has processed nothing of partition 1")
	require.True(t, st.Apply(scaledAppSample()).Stale, "a late record must not bring the application back")
}

func TestKafkaIsNeverTheHomeOfAScaledApp(t *testing.T) {
	onKafka := &Home{Group: "billing", Phase: home.OnKafka, Epoch: 1}
	st := New(nil)
	require.False(t, scaleBilling(st, scale.Copying, 1).Stale)
	require.True(t, st.Apply(onKafka).Stale)

	st = New(nil)
	require.False(t, st.Apply(onKafka).Stale)
	require.True(t, scaleBilling(st, scale.Copying, 1).Stale)
}

func partedScaledAppSample() *ScaledApp {
	return &ScaledApp{App: &scale.App{
		Name: "billing", Sequence: 1, Phase: scale.Open, Factor: 4, Target: 4, Parted: true,
		Inputs: []scale.Input{
			{Topic: "billing-x-repartition", ID: TopicID{2}, Partitions: 2, Repartition: true, Base: 2},
			{Topic: "orders", ID: TopicID{1}, Partitions: 1, Kept: 1},
		},
		Changelogs: []scale.Changelog{
			{Topic: "billing-spans-changelog", ID: TopicID{3}, Partitions: 1, Kept: 1, Grown: 2},
			{Topic: "billing-x-changelog", ID: TopicID{4}, Partitions: 2, Base: 2},
		},
	}}
}

func TestAKeptInputThatHasGrownKeepsItsOffsets(t *testing.T) {
	st := New(nil)
	st.Apply(partedScaledAppSample())
	topic := &OffsetTopic{Name: "orders", ID: TopicID{1}, Partitions: []OffsetPartition{{Offset: 300}, {Partition: 1, Offset: 7}}}
	st.putTopic(st.imageOf("billing"), topic, 1, -1, false)
	grown := partedScaledAppSample()
	grown.Previous = 1
	grown.Input("orders").Partitions = 2
	require.False(t, st.Apply(grown).Stale)
	second, _ := st.Group("billing").Topics[0].Get(1)
	require.EqualValues(t, 7, second.Offset)
}

func undoingScaledAppSample() *ScaledApp {
	return &ScaledApp{Previous: 1, App: &scale.App{
		Name: "billing", Sequence: 2, Phase: scale.Undoing, Factor: 1, Target: 1, Note: "K3J2H4G5",
		Inputs: []scale.Input{{Topic: "orders", ID: TopicID{1}, Partitions: 2}},
	}}
}
