package producers

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/test/numbered"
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

// checkStored returns the first fault in the stored records of a producer, which are in the order of their offsets. control has the records
// that the same library has written while it was shown the real partitions.
func checkStored(stored, control []*kgo.Record, acknowledged int) error {
	partitionOf := map[string]int32{}
	for _, r := range control {
		partitionOf[string(r.Key)] = r.Partition
	}
	ledger := numbered.NewLedger()
	for n := range acknowledged {
		key, _ := recordOf("", n)
		ledger.Next(key)
	}
	for _, r := range stored {
		if want, ok := partitionOf[string(r.Key)]; !ok || r.Partition != want {
			return fmt.Errorf("%s is in partition %d, which is not that of %s", r.Value, r.Partition, r.Key)
		}
		_, n := parseValue(r.Value)
		if err := ledger.Add(numbered.Delivery{Key: string(r.Key), Number: n/keys + 1}); err != nil {
			return fmt.Errorf("%s at offset %d: %w", r.Value, r.Offset, err)
		}
	}
	return ledger.ExactlyOnce()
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

func TestCheckStored(t *testing.T) {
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
	require.NoError(t, checkStored(records(0, 1, 0), control, 2))
	require.ErrorContains(t, checkStored(records(1, 1, 0), control, 2), "is in partition 1")
	require.ErrorContains(t, checkStored(records(0, 1, keys, 0), control, keys+1), "got record 2, want 1")
	require.ErrorContains(t, checkStored(records(0, 1, 0, 0), control, 3), "got record 1, want 2")
	require.ErrorContains(t, checkStored(records(0, 1, 0), control, 3), "1 are lost")
}
