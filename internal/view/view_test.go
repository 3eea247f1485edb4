package view

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

// TestRecordsLieWhereAProducerWouldPutThem compares the rule with the partitioner of a client, for a topic of P partitions and one
// of P times S.
func TestRecordsLieWhereAProducerWouldPutThem(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		v := View{Partitions: 1 + random.Int32N(40), Factor: 2 + random.Int32N(40)}
		key := []byte(strconv.FormatUint(random.Uint64(), 36))[:random.IntN(8)]
		partitioner := kgo.StickyKeyPartitioner(nil).ForTopic("t")
		record := &kgo.Record{Key: key}
		small, whole := partitioner.Partition(record, int(v.Partitions)), partitioner.Partition(record, int(v.Size()))
		virtual := v.Virtual(int32(small), fetch.Rule{Partitions: v.Partitions, Factor: v.Factor}.Bucket(key, 0))
		require.Equal(t, int32(whole), virtual)
		require.Equal(t, int32(small), v.Real(virtual))
		require.Equal(t, fetch.Rule{Partitions: v.Partitions, Factor: v.Factor}.Bucket(key, 0), v.Bucket(virtual).Index)
	}
}

func TestNullKeysAreSpread(t *testing.T) {
	count := make([]int, 5)
	for offset := range int64(1000) {
		count[fetch.Rule{Partitions: 3, Factor: 5}.Bucket(nil, offset)]++
	}
	require.Equal(t, []int{200, 200, 200, 200, 200}, count)
	require.Equal(t, fetch.Rule{Partitions: 3, Factor: 5}.Bucket([]byte{}, 1), fetch.Rule{Partitions: 3, Factor: 5}.Bucket([]byte{}, 2), "an empty key is a key")
}

func TestViewsThatCannotBe(t *testing.T) {
	good := View{Name: "v", ID: [16]byte{1}, Topic: "t", Partitions: 3, Factor: 4}
	require.NoError(t, good.Validate())
	for _, tt := range []struct {
		name   string
		change func(*View)
		says   string
	}{
		{"factor 0", func(v *View) { v.Factor = 0 }, "the factor 0 is below 2"},
		{"factor 1", func(v *View) { v.Factor = 1 }, "the factor 1 is below 2"},
		{"too many", func(v *View) { v.Factor = 100_000 }, "3 partitions times 100000 are 300000, and a view has at most 10000"},
		{"overflow", func(v *View) { v.Partitions, v.Factor = 1<<30, 1<<30 }, "at most 10000"},
		{"of itself", func(v *View) { v.Topic = "v" }, "a view needs a name of its own"},
		{"no id", func(v *View) { v.ID = [16]byte{} }, "no id"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			v := good
			tt.change(&v)
			require.ErrorContains(t, v.Validate(), tt.says)
		})
	}
}

func TestImage(t *testing.T) {
	im := &Image{}
	for i, name := range []string{"b", "a", "c"} {
		next := im.With(View{Name: name, ID: [16]byte{byte(i + 1)}, Topic: "t"})
		require.True(t, next.Follows(im))
		require.False(t, next.Follows(next))
		im = next
	}
	require.Equal(t, uint64(3), im.Sequence)
	require.Equal(t, "a", im.Views[0].Name)
	require.Equal(t, "a", im.WithID([16]byte{2}).Name)
	require.Nil(t, im.WithID([16]byte{9}))
	require.Len(t, im.Of("t"), 3)
	without := im.Without("b")
	require.Nil(t, without.Named("b"))
	require.NotNil(t, im.Named("b"), "an image does not change")
	require.Equal(t, int32(7), im.With(View{Name: "b", Factor: 7}).Named("b").Factor)
}
