package worker

import (
	"encoding/binary"
	"hash/crc32"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
)

// emptyBatch is what compaction leaves of a batch: it begins at an offset and has so many offsets, and no records.
func emptyBatch(first int64, offsets int32) []byte {
	b := kmsg.RecordBatch{FirstOffset: first, PartitionLeaderEpoch: -1, Magic: 2, LastOffsetDelta: offsets - 1, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1}
	return sealBatch(&b)
}

func sealBatch(b *kmsg.RecordBatch) []byte {
	raw := b.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
	binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	return raw
}

// endEmpty lets the log of partition 0 end, from an offset on, in two empty batches of five offsets.
func (s *script) endEmpty(from int64) {
	s.cluster.ControlKey(int16(kmsg.Fetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
		s.cluster.KeepControl()
		req := r.(*kmsg.FetchRequest)
		if len(req.Topics) == 0 || req.Topics[0].Partitions[0].FetchOffset < from {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.FetchResponse)
		t := kmsg.NewFetchResponseTopic()
		t.Topic, t.TopicID = req.Topics[0].Topic, req.Topics[0].TopicID
		p := kmsg.NewFetchResponseTopicPartition()
		p.HighWatermark, p.LastStableOffset, p.LogStartOffset = from+10, from+10, 0
		for at := from; at < from+10; at += 5 {
			if req.Topics[0].Partitions[0].FetchOffset < at+5 {
				p.RecordBatches = append(p.RecordBatches, emptyBatch(at, 5)...)
			}
		}
		if p.RecordBatches == nil {
			time.Sleep(10 * time.Millisecond) // as a broker waits for more
		}
		t.Partitions = append(t.Partitions, p)
		resp.Topics = append(resp.Topics, t)
		return resp, nil, true
	})
}

func TestALogThatEndsInEmptyBatchesIsProcessedToItsEnd(t *testing.T) {
	s := newScript(t, 1, "t")
	s.produce("t", 0, keys(10, 3)...)
	s.endEmpty(10)
	s.give(part("t", 0, 10, []string{"a"}, assigned(keyrange.Whole(), 0, 10, 0)))
	log := newRuns()
	start(t, s.config(log, "a"))
	log.await(t, 10)
	s.low(20)
	log.once(t)
}

func TestALogOfNothingButEmptyBatches(t *testing.T) {
	s := newScript(t, 1, "t")
	s.endEmpty(0)
	s.give(part("t", 0, 10, []string{"a"}, assigned(keyrange.Whole(), 0, 10, 3)))
	start(t, s.config(newRuns(), "a"))
	s.low(10)
}
