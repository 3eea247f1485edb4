package partitioner

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestHashesAreThoseOfTheLibraries(t *testing.T) {
	for key, want := range map[string]uint32{ // from kafkajs 2.2.4
		"a": 1337597815, "ab": 461407235, "abc": 1545667907, "abcd": 7668264, "order-17": 1224363447, "customer-123456": 2121550571, "ÿþýkey": 1584740843,
	} {
		h := HashesOf([]byte(key))
		require.Equal(t, want, h[LegacyMurmur2], key)
		require.EqualValues(t, kgo.StickyKeyPartitioner(nil).ForTopic("").Partition(&kgo.Record{Key: []byte(key)}, 997), h.Partition(Murmur2, 997), key)
	}
	h := HashesOf([]byte("a")) // its FNV-1a has the sign bit
	require.Equal(t, []uint32{0xe8b7be43, 1<<32 - 0xe40c292c, 0x640c292c}, []uint32{h[CRC32], h[FNV], h[FNVMasked]})
}

// topic takes records of new random keys.
type topic struct {
	random     *rand.Rand
	partitions []Keys
	written    int32
}

func (tp *topic) write(keys int, place func(Hashes) int32) {
	for range keys {
		key := fmt.Appendf(nil, "event-%d", tp.random.Int64())
		p := place(HashesOf(key))
		tp.partitions[p].Add(key)
		tp.written = max(tp.written, p+1)
	}
}

func (tp *topic) standard(keys int, by Standard, partitions int32) {
	tp.write(keys, func(h Hashes) int32 { return h.Partition(by, partitions) })
}

func (tp *topic) custom(keys int, partitions int32) {
	tp.write(keys, func(Hashes) int32 { return tp.random.Int32N(partitions) })
}

func TestVerdicts(t *testing.T) {
	for name, c := range map[string]struct {
		fill   func(tp *topic, n int32)
		custom bool
	}{
		"no record": {func(*topic, int32) {}, false},
		"all libraries at once": {func(tp *topic, n int32) {
			for by := range count {
				tp.standard(200*int(n), by, n)
			}
		}, false},
		"few keys":                 {func(tp *topic, n int32) { tp.standard(int(n), CRC32, n) }, false},
		"no record since a growth": {func(tp *topic, n int32) { tp.standard(500*int(n), Murmur2, n-1) }, false},
		"few records since a growth": {func(tp *topic, n int32) {
			tp.standard(tp.random.IntN(100*int(n)), Murmur2, n-1)
			tp.standard(tp.random.IntN(2*int(n)), Murmur2, n)
		}, false},
		"many growths": {func(tp *topic, n int32) {
			for partitions := range n {
				tp.standard(100, Standard(partitions)%count, partitions+1)
			}
		}, false},
		"a few records by hand": {func(tp *topic, n int32) { tp.custom(minStrays-1, n) }, false},
		"a small custom share":  {func(tp *topic, n int32) { tp.custom(10*int(n), n); tp.standard(900*int(n), Murmur2, n) }, false},
		"by customer":           {func(tp *topic, n int32) { tp.custom(1000*int(n), n) }, true},
		"by customer, in part":  {func(tp *topic, n int32) { tp.custom(700*int(n), n); tp.standard(300*int(n), Murmur2, n) }, true},
		"only low partitions":   {func(tp *topic, n int32) { tp.custom(1000*int(n), max(2, n/3)) }, true},
	} {
		for _, n := range []int32{2, 3, 4, 12, 50} {
			for seed := range uint64(10) {
				tp := &topic{random: rand.New(rand.NewPCG(seed, uint64(n))), partitions: make([]Keys, n)}
				c.fill(tp, n)
				e := Judge(tp.partitions, tp.written)
				require.Equal(t, c.custom, e.Custom(), "%s, %d partitions, seed %d: %+v", name, n, seed, e)
			}
		}
	}
}

// The key is the type of an event, so a topic has only five.
func TestFewKeysWithManyRecords(t *testing.T) {
	custom := func(n int32, records int, place func(key []byte, record int) int32) bool {
		partitions := make([]Keys, n)
		for _, key := range []string{"created", "paid", "shipped", "cancelled", "refunded"} {
			for i := range records {
				partitions[place([]byte(key), i)].Add([]byte(key))
			}
		}
		return Judge(partitions, n).Custom()
	}
	for _, n := range []int32{4, 6, 12} {
		byCustomer := func(_ []byte, record int) int32 { return int32(record) % n }
		require.True(t, custom(n, 100*int(n), byCustomer), n)
		require.False(t, custom(n, 2000, func(key []byte, record int) int32 {
			return HashesOf(key).Partition(Standard(record)%count, 1+int32(record/100)%n)
		}), "all libraries and all counts")
	}
	require.False(t, custom(4, 8, func(_ []byte, record int) int32 { return int32(record) % 4 }), "a few records by hand")
}

func TestAHeartbeatInEachPartitionIsNoChoiceOfTheProducers(t *testing.T) {
	tp := &topic{random: rand.New(rand.NewPCG(1, 1)), partitions: make([]Keys, 12)}
	tp.standard(2000, Murmur2, 12)
	for i := range 12 * 500 {
		tp.partitions[i%12].Add([]byte("heartbeat"))
	}
	require.False(t, Judge(tp.partitions, tp.written).Custom())
}

func TestKeysThatProveNothing(t *testing.T) {
	one := &topic{random: rand.New(rand.NewPCG(1, 1)), partitions: make([]Keys, 1)}
	one.custom(1000, 1)
	require.Zero(t, Judge(one.partitions, 1))

	keyless := make([]Keys, 12)
	for p := range keyless {
		keyless[p].Add(nil)
		keyless[p].Add([]byte{})
	}
	require.Zero(t, Judge(keyless, 12))
}
