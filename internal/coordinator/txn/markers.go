package txn

import (
	"fmt"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// parseMarkers returns the producer ids of the markers from offset on in the batches of a Fetch response, and the offset after the last
// whole batch. Other batches are skipped without being decompressed.
func parseMarkers(batches []byte, partition int32, offset int64) (producers []int64, next int64, err error) {
	next, err = split.EachTxnMarker(batches, offset, func(m split.TxnMarker) { producers = append(producers, m.ProducerID) })
	if err != nil {
		return nil, offset, fmt.Errorf("the batch at offset %d of %s-%d is damaged: %w", next, OffsetsTopic, partition, err)
	}
	return producers, next, nil
}
