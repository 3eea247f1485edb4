package gateway

import (
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/wire"
)

const versionFetchSessions = 7 // the first version of Fetch that has them

// rewriteFetch replaces the endpoints of a Fetch response of version 16 or above. It skips the records without decoding them.
func (d *Directory) rewriteFetch(version int16, body []byte) ([]byte, error) {
	if version < 16 {
		return body, nil
	}
	r := kbin.Reader{Src: body}
	r.Span(4 + 2 + 4) // Throttle time, error code, session id.
	for range r.CompactArrayLen() {
		r.Span(16) // The topic's id.
		for range r.CompactArrayLen() {
			r.Span(4 + 2 + 8 + 8 + 8) // Partition, error code, high watermark, last stable offset, log start offset.
			for range r.CompactArrayLen() {
				r.Span(8 + 8) // An aborted transaction: producer id, first offset.
				messages.SkipTags(&r)
				if !r.Ok() {
					return nil, messages.ErrTruncated
				}
			}
			r.Int32() // The preferred read replica.
			skipCompactNullable(&r)
			messages.SkipTags(&r)
			if !r.Ok() {
				return nil, messages.ErrTruncated
			}
		}
		messages.SkipTags(&r)
		if !r.Ok() {
			return nil, messages.ErrTruncated
		}
	}
	return d.rewriteTrailingEndpoints(keyFetch, version, body, r)
}

// maxFetchHold bounds how long a fetch that must fail is held: a consumer retries at once after an error, and a broker without
// records would have held the request too.
const maxFetchHold = 500 * time.Millisecond

func refuseFetch(_ *upstream, msg kmsg.Request) (wire.Verdict, error) {
	req := msg.(*kmsg.FetchRequest)
	hold := min(time.Duration(max(req.MaxWaitMillis, 0))*time.Millisecond, maxFetchHold)
	return wire.Verdict{Resp: notLeaderFetch(req), After: hold}, nil
}

// notLeaderFetch ends a fetch session first: its later requests name only what has changed, so an error for each partition
// would reach few of them (KIP-227).
func notLeaderFetch(req *kmsg.FetchRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.FetchResponse)
	if req.Version >= versionFetchSessions && req.SessionID != 0 && req.SessionEpoch > 0 {
		resp.ErrorCode = errcode.NoFetchSession
		return resp
	}
	for i := range req.Topics {
		t := kmsg.NewFetchResponseTopic()
		t.Topic, t.TopicID = req.Topics[i].Topic, req.Topics[i].TopicID
		for j := range req.Topics[i].Partitions {
			p := kmsg.NewFetchResponseTopicPartition()
			p.Partition, p.ErrorCode = req.Topics[i].Partitions[j].Partition, errcode.NotLeader
			p.HighWatermark = -1
			p.LastStableOffset = -1
			p.LogStartOffset = -1
			p.RecordBatches = []byte{} // the field is nullable, but no broker sends null
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}
