package source

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

// session is the client's side of a fetch session (KIP-227). An incremental request names only the partitions that have changed, and its
// response only those with records, an error or new bounds. If the broker grants no session, every request is a full one.
type session struct {
	id     int32 // 0: none
	epoch  int32 // the session epoch of the next request; 0: a full request, which replaces the session
	broken bool  // the next request must be a full one
}

// sessionEntry is a partition as a session has it. The zero value stands for a partition that is not in the session.
type sessionEntry struct {
	present      bool
	offset       int64
	epoch, limit int32
	latest       *polled // the last response of the session that named the partition, without records; nil: none, or an error
	cursor       *cursor // the cursor of the request in flight, until the response has been applied to it
}

// begin puts the session into a request, and reports whether that must be a full one.
func (s *session) begin(req *kmsg.FetchRequest) (full bool) {
	if s.broken {
		s.epoch, s.broken = 0, false
	}
	req.SessionID, req.SessionEpoch = s.id, s.epoch
	return s.epoch == 0
}

// complete moves the session on after a request; resp is nil if that failed. It reports whether the broker has lost or rejected the
// session, which a full request repairs.
func (s *session) complete(resp *kmsg.FetchResponse) (lost bool) {
	switch {
	case resp == nil:
		s.epoch = 0
	case resp.ErrorCode != 0:
		lost = s.epoch != 0 && (resp.ErrorCode == kerr.FetchSessionIDNotFound.Code ||
			resp.ErrorCode == kerr.InvalidFetchSessionEpoch.Code || resp.ErrorCode == kerr.FetchSessionTopicIDError.Code)
		s.epoch = 0
		if resp.ErrorCode == kerr.FetchSessionIDNotFound.Code {
			s.id = 0
		}
	case resp.SessionID == 0:
		s.id, s.epoch = 0, 0
	default:
		s.id, s.epoch = resp.SessionID, s.epoch%math.MaxInt32+1
	}
	return lost
}

// update makes a request bring the entry to a cursor, or remove it from the session if the cursor is nil.
func (e *sessionEntry) update(req *kmsg.FetchRequest, log fetch.Log, c *cursor) {
	switch {
	case c == nil && e.present:
		forgetPartition(req, log)
		*e = sessionEntry{}
	case c != nil && (!e.present || e.offset != c.offset || e.epoch != c.epoch || e.limit != c.limit):
		addPartition(req, log, c.offset, c.epoch, c.limit)
		e.present, e.offset, e.epoch, e.limit = true, c.offset, c.epoch, c.limit
	}
}

func forgetPartition(req *kmsg.FetchRequest, log fetch.Log) {
	for i := range req.ForgottenTopics {
		if t := &req.ForgottenTopics[i]; t.Topic == log.Topic && t.TopicID == log.TopicID {
			t.Partitions = append(t.Partitions, log.Partition)
			return
		}
	}
	req.ForgottenTopics = append(req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{Topic: log.Topic, TopicID: log.TopicID, Partitions: []int32{log.Partition}})
}
