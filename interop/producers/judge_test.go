package producers

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// keys is coprime with the size of a burst, and small enough that a producer has several records of a key in flight.
const keys = 47

// recordOf returns record n of a producer.
func recordOf(producer string, n int) (key, value string) {
	return fmt.Sprint("key-", n%keys), fmt.Sprintf("<%s>%d;", producer, n)
}

func parseValue(value []byte) (producer string, n int) {
	producer, number, _ := strings.Cut(strings.TrimPrefix(string(value), "<"), ">")
	n, _ = strconv.Atoi(strings.TrimSuffix(number, ";"))
	return producer, n
}

// judge returns the first fault in the stored records of a producer, which are in the order of their offsets. control has the records
// that the same library has written while it was shown the real partitions.
func judge(stored, control []*kgo.Record, acknowledged int) error {
	partitionOf := map[string]int32{}
	for _, r := range control {
		partitionOf[string(r.Key)] = r.Partition
	}
	counts := map[string]int{}
	for _, r := range stored {
		_, n := parseValue(r.Value)
		switch want, ok := partitionOf[string(r.Key)]; {
		case !ok || r.Partition != want:
			return fmt.Errorf("%s is in partition %d, which is not that of %s", r.Value, r.Partition, r.Key)
		case n/keys != counts[string(r.Key)]:
			return fmt.Errorf("%s at offset %d is record %d of %s, but follows %d of them", r.Value, r.Offset, n/keys, r.Key, counts[string(r.Key)])
		}
		counts[string(r.Key)]++
	}
	if len(stored) != acknowledged {
		return fmt.Errorf("%d records are stored, and %d were acknowledged", len(stored), acknowledged)
	}
	return nil
}

// inOrderOfSending returns the first record that lies behind a later one in its partition.
func inOrderOfSending(stored []*kgo.Record) error {
	last := map[int32]int{}
	for _, r := range stored {
		_, n := parseValue(r.Value)
		if n < last[r.Partition] {
			return fmt.Errorf("%s follows record %d in partition %d", r.Value, last[r.Partition], r.Partition)
		}
		last[r.Partition] = n
	}
	return nil
}

func TestJudge(t *testing.T) {
	records := func(partition int32, numbers ...int) (out []*kgo.Record) {
		for _, n := range numbers {
			key, value := recordOf("p", n)
			out = append(out, &kgo.Record{Partition: partition, Key: []byte(key), Value: []byte(value)})
		}
		return out
	}
	control := records(0, 0, 1)
	require.NoError(t, inOrderOfSending(control))
	require.Error(t, inOrderOfSending(records(0, 1, 0)))
	require.NoError(t, judge(records(0, 1, 0, keys), control, 3))
	require.ErrorContains(t, judge(records(1, 1, 0, keys), control, 3), "is in partition 1")
	require.ErrorContains(t, judge(records(0, 1, keys, 0), control, 3), "follows 0")
	require.ErrorContains(t, judge(records(0, 1, 0, 0), control, 3), "follows 1")
	require.ErrorContains(t, judge(records(0, 1, 0), control, 3), "2 records are stored")
}
