package gateway

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
)

// mixed adds the views to the broker's answer for ordinary topics.
func (f *cachedFetch) mixed() kmsg.Response {
	resp := f.brokerResp
	resp.SessionID = 0
	for i := range f.parts {
		p := &f.parts[i]
		if i == 0 || f.topicOf[i] != f.topicOf[i-1] {
			t := kmsg.NewFetchResponseTopic()
			t.Topic, t.TopicID = f.req.Topics[f.topicOf[i]].Topic, f.req.Topics[f.topicOf[i]].TopicID
			resp.Topics = append(resp.Topics, t)
		}
		out := kmsg.NewFetchResponseTopicPartition()
		out.Partition, out.ErrorCode = p.Partition, p.Code
		out.HighWatermark, out.LastStableOffset, out.LogStartOffset = p.High, p.LastStable, p.LogStart
		out.RecordBatches = make([]byte, 0, p.Size) // never null, which clients take for a broken answer
		for _, batches := range p.Records {
			out.RecordBatches = append(out.RecordBatches, batches...)
		}
		if f.req.IsolationLevel == 1 {
			out.AbortedTransactions = []kmsg.FetchResponseTopicPartitionAbortedTransaction{} // they are left out
		}
		t := &resp.Topics[len(resp.Topics)-1]
		t.Partitions = append(t.Partitions, out)
	}
	return resp
}

// encode returns the answer where all topics are views. The records, which are most of it, stay where they are.
func (f *cachedFetch) encode() [][]byte {
	e := fetchEncoder{version: f.req.Version, flexible: f.req.Version >= 12, b: make([]byte, 0, 64+64*len(f.parts))}
	e.int32(0) // the throttle time
	if e.version >= 7 {
		e.int16(0)
		e.int32(0) // no session
	}
	topics := 0
	for i := range f.parts {
		if i == 0 || f.topicOf[i] != f.topicOf[i-1] {
			topics++
		}
	}
	e.count(topics)
	for i := range f.parts {
		p := &f.parts[i]
		if i == 0 || f.topicOf[i] != f.topicOf[i-1] {
			t := &f.req.Topics[f.topicOf[i]]
			if i > 0 {
				e.tags()
			}
			e.topic(t)
			e.count(len(t.Partitions))
		}
		e.partition(p, f.req.IsolationLevel == 1)
	}
	e.tags() // of the last topic
	e.tags()
	return append(e.pieces, e.b)
}

// fetchEncoder writes a Fetch response of version 4 to 18 in pieces.
type fetchEncoder struct {
	version  int16
	flexible bool
	pieces   [][]byte
	b        []byte // the piece that is being written
}

func (e *fetchEncoder) int16(n int16) { e.b = binary.BigEndian.AppendUint16(e.b, uint16(n)) }
func (e *fetchEncoder) int32(n int32) { e.b = binary.BigEndian.AppendUint32(e.b, uint32(n)) }
func (e *fetchEncoder) int64(n int64) { e.b = binary.BigEndian.AppendUint64(e.b, uint64(n)) }

func (e *fetchEncoder) count(n int) {
	if e.flexible {
		e.b = kbin.AppendCompactArrayLen(e.b, n)
	} else {
		e.int32(int32(n))
	}
}

// tags writes that there are none.
func (e *fetchEncoder) tags() {
	if e.flexible {
		e.b = append(e.b, 0)
	}
}

func (e *fetchEncoder) topic(t *kmsg.FetchRequestTopic) {
	switch {
	case e.version >= versionFetchID:
		e.b = append(e.b, t.TopicID[:]...)
	case e.flexible:
		e.b = kbin.AppendCompactString(e.b, t.Topic)
	default:
		e.b = kbin.AppendString(e.b, t.Topic)
	}
}

func (e *fetchEncoder) partition(p *cache.Part, committed bool) {
	e.int32(p.Partition)
	e.int16(p.Code)
	e.int64(p.High)
	e.int64(p.LastStable)
	if e.version >= 5 {
		e.int64(p.LogStart)
	}
	switch { // aborted transactions: they are left out, so there is an empty list for who asks for one
	case committed:
		e.count(0)
	case e.flexible:
		e.b = append(e.b, 0)
	default:
		e.int32(-1)
	}
	if e.version >= 11 {
		e.int32(-1) // the preferred read replica
	}
	if e.flexible {
		e.b = kbin.AppendUvarint(e.b, uint32(p.Size)+1)
	} else {
		e.int32(int32(p.Size))
	}
	if p.Size > 0 {
		e.pieces = append(append(e.pieces, e.b), p.Records...)
		e.b = nil
	}
	e.tags()
}
