package worker

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// filteringScript is a script that serves filtered fetches of the topic t from logs in memory. The script's lock guards its fields.
type filteringScript struct {
	*script
	logs     map[int32][]loggedRecord
	appended chan struct{} // closed and replaced when a log changes
	racks    map[int32]string
	rackLog  []string     // all distinct racks, in the order of their first use
	served   int          // records, without markers
	stalled  bool         // fetches return nothing
	failure  int16        // the error code of partition 0
	failed   []time.Time  // when it was returned
	onList   func() int16 // returns the error code of a ListOffsets request
}

// loggedRecord is a batch of one record, or an empty batch if it has no key.
type loggedRecord struct {
	key   string
	epoch int32
}

func newFilteringScript(t *testing.T, partitions int32) *filteringScript {
	t.Helper()
	s := &filteringScript{
		script: newScript(t, partitions, "t"), logs: map[int32][]loggedRecord{}, appended: make(chan struct{}), racks: map[int32]string{},
	}
	s.change(func() { s.canFilter = true })
	s.cluster.ControlKey(int16(kmsg.Fetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
		s.cluster.KeepControl()
		req := r.(*kmsg.FetchRequest)
		resp, appended := s.fetch(req)
		if appended != nil {
			select { // The whole cluster waits here, so this is far below MaxWait.
			case <-appended:
			case <-time.After(5 * time.Millisecond):
			}
			resp, _ = s.fetch(req)
		}
		return resp, nil, true
	})
	s.cluster.ControlKey(int16(kmsg.OffsetForLeaderEpoch), func(r kmsg.Request) (kmsg.Response, error, bool) {
		s.cluster.KeepControl()
		return s.epochEnds(r.(*kmsg.OffsetForLeaderEpochRequest)), nil, true
	})
	s.cluster.ControlKey(int16(kmsg.ListOffsets), func(r kmsg.Request) (kmsg.Response, error, bool) {
		s.cluster.KeepControl()
		return s.listOffsets(r.(*kmsg.ListOffsetsRequest)), nil, true
	})
	return s
}

func (s *filteringScript) listOffsets(req *kmsg.ListOffsetsRequest) kmsg.Response {
	s.mu.Lock()
	defer s.mu.Unlock()
	resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
	for _, topic := range req.Topics {
		t := kmsg.NewListOffsetsResponseTopic()
		t.Topic = topic.Topic
		for _, part := range topic.Partitions {
			p := kmsg.NewListOffsetsResponseTopicPartition()
			p.Partition, p.Offset = part.Partition, 0
			if s.onList != nil {
				p.ErrorCode = s.onList()
			}
			if part.Timestamp == -1 {
				p.Offset = int64(len(s.logs[part.Partition]))
			}
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

// change runs f under the lock, and wakes waiting fetches.
func (s *filteringScript) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	close(s.appended)
	s.appended = make(chan struct{})
}

func (s *filteringScript) append(partition, epoch int32, keys ...string) {
	s.change(func() {
		for _, k := range keys {
			s.logs[partition] = append(s.logs[partition], loggedRecord{k, epoch})
		}
	})
}

// fetch returns the response and, if that is empty, a channel to wait on.
func (s *filteringScript) fetch(req *kmsg.FetchRequest) (resp *kmsg.FetchResponse, appended chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	filter, _, err := krframe.ParseRack(req.Rack)
	if err != nil {
		s.t.Errorf("the rack of a fetch: %v", err)
	}
	if !s.canFilter {
		filter = nil
	}
	if !slices.Contains(s.rackLog, req.Rack) {
		s.rackLog = append(s.rackLog, req.Rack)
	}
	resp, appended = req.ResponseKind().(*kmsg.FetchResponse), s.appended
	for _, topic := range req.Topics {
		t := kmsg.NewFetchResponseTopic()
		t.Topic, t.TopicID = topic.Topic, topic.TopicID
		for _, part := range topic.Partitions {
			s.racks[part.Partition] = req.Rack
			p := kmsg.NewFetchResponseTopicPartition()
			end := int64(len(s.logs[part.Partition]))
			p.Partition, p.HighWatermark, p.LastStableOffset, p.LogStartOffset = part.Partition, end, end, 0
			switch {
			case s.stalled:
			case s.failure != 0 && part.Partition == 0:
				p.ErrorCode, appended = s.failure, nil
				s.failed = append(s.failed, time.Now())
			case part.FetchOffset > end:
				p.ErrorCode = kerr.OffsetOutOfRange.Code
			case part.FetchOffset < end:
				p.RecordBatches, appended = s.read(part.Partition, part.FetchOffset, filter), nil
			}
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	select {
	case s.changed <- struct{}{}:
	default:
	}
	return resp, appended
}

func (s *filteringScript) read(partition int32, from int64, filter *krframe.Filter) (batches []byte) {
	log := s.logs[partition]
	for i, r := range log[from:] {
		offset := from + int64(i)
		slot := keyrange.Slot([]byte(r.key), offset)
		switch {
		case r.key == "":
			batches = append(batches, emptyBatch(offset, 1)...)
		case filter.Covers("t", partition, keyrange.Range{Lo: slot, Hi: slot}):
			s.served++
			batches = append(batches, batchOfOne(offset, r.epoch, 0, []byte(r.key))...)
		case offset == int64(len(log))-1:
			const control = 0x20
			batches = append(batches, batchOfOne(offset, r.epoch, control, binary.BigEndian.AppendUint32(nil, krframe.ControlTypeProgress))...)
		}
	}
	return batches
}

func batchOfOne(offset int64, epoch int32, attributes int16, key []byte) []byte {
	r := kmsg.Record{Key: key}
	r.Length = int32(len(r.AppendTo(nil)) - 1)
	return sealBatch(&kmsg.RecordBatch{
		FirstOffset: offset, PartitionLeaderEpoch: epoch, Magic: 2, Attributes: attributes, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		NumRecords: 1, Records: r.AppendTo(nil),
	})
}

func (s *filteringScript) epochEnds(req *kmsg.OffsetForLeaderEpochRequest) kmsg.Response {
	s.mu.Lock()
	defer s.mu.Unlock()
	resp := req.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
	for _, topic := range req.Topics {
		t := kmsg.NewOffsetForLeaderEpochResponseTopic()
		t.Topic = topic.Topic
		for _, part := range topic.Partitions {
			p := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			p.Partition, p.LeaderEpoch, p.EndOffset = part.Partition, part.LeaderEpoch, 0
			for _, r := range s.logs[part.Partition] {
				if r.epoch <= part.LeaderEpoch {
					p.EndOffset++
				}
			}
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

// awaitRack waits for a fetch of the partition with the rack.
func (s *filteringScript) awaitRack(partition int32, rack string) {
	s.t.Helper()
	s.await("a fetch has the rack "+rack, func() bool {
		got, fetched := s.racks[partition]
		return fetched && got == rack
	})
}

// low waits until the first quarter of partition 0, which every test holds, is committed at the offset.
func (s *filteringScript) low(offset int64) {
	s.t.Helper()
	s.await(fmt.Sprint("the first quarter is committed at ", offset), func() bool {
		f, _ := s.frontier("t", 0)
		low, _ := f.Low(firstQuarter)
		return low.Offset == offset
	})
}

// rackFor returns the rack string that names the ranges of partition 0.
func rackFor(rack string, ranges ...keyrange.Range) string {
	text, _ := krframe.FitRack(filterOf(heldSlots{{Topic: "t"}: ranges}, rack))
	return text
}

// keysIn returns n different keys of the range.
func keysIn(r keyrange.Range, n int) (keys []string) {
	for i := range n {
		keys = append(keys, in(r, i))
	}
	return keys
}
