package coordinator

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/protocol"
)

// Serve takes a client's request. Requests of one connection take effect in the order of the calls. Serve blocks only while it queries
// Kafka: for topics or log end offsets (within the bounds of [resolver.Timing]), for a transaction, for the offsets that an empty
// group adopts or takes from another name of a topic, or to verify advanced offsets. A commit also waits for its [Turn],
// and that of a lane for the fence.
func (l *Loop) Serve(c Call) {
	turn := l.turnOf(&c)
	defer turn.End()
	if l.serveGate(c) {
		return
	}
	req, err := protocol.New(c.Msg, image.Client{ID: c.ClientID, Host: c.Host}, l.cfg.FreshID)
	if err != nil {
		l.cfg.Logger.Warn("request refused", zap.String("client", c.Host), zap.Error(err))
		c.To.Reply(nil)
		return
	}
	r := &Request{Request: req, Key: c.Msg.Key(), Term: c.Term, To: c.To}
	switch q := req.(type) {
	case *protocol.ListGroups:
		r.Read = true
		if c.Broker >= 0 {
			q.Keep = func(group string) bool {
				owner, ok := l.cfg.Owner(group)
				return !ok || owner == c.Broker
			}
		}
	case *protocol.ConsumerHeartbeat:
		l.prepareHeartbeat(r, q)
	case *protocol.StreamsHeartbeat:
		l.prepareStreamsHeartbeat(r, q)
	case *protocol.DescriptionUpdate:
		l.descriptions.receive(q.Msg)
		if l.HasApp(q.Msg.Group) {
			l.descriptions.keepForHeartbeat(q.Msg)
		}
	case protocol.Questioner:
		r.Read = r.Key == int16(kmsg.OffsetFetch)
		if !l.resolve(r, q) {
			l.refuseUnresolved(r, c.Msg, c.ClientID)
			return
		}
	default:
		r.Read = r.Key == int16(kmsg.DescribeGroups) || r.Key == int16(kmsg.ConsumerGroupDescribe) || r.Key == int16(kmsg.StreamsGroupDescribe)
		if msg, ok := c.Msg.(*kmsg.StreamsGroupDescribeRequest); ok && msg.IncludeTopologyDescription {
			r.Request = describeWithDescriptions{req, &l.descriptions}
		}
	}
	if !l.admit(r, c.Msg, c.ClientID) {
		return
	}
	l.outsiders.note(c.Msg, c.ClientID)
	if l.cfg.Admit != nil {
		if code := l.cfg.Admit(l.ctx, c.Msg); code != image.None {
			l.refuse(r, code)
			return
		}
	}
	if !l.followNames(r, c.Msg, c.ClientID) {
		return
	}
	if r.Key == int16(kmsg.OffsetFetch) {
		l.verifyAdvances(r, image.Client{ID: c.ClientID, Host: c.Host})
	}
	turn.await()
	if commit := l.laneCommitOf(r); commit != nil && !l.passFence(r, commit) {
		return
	}
	if commit, ok := req.(*protocol.TxnOffsetCommit); ok && !commit.Empty() {
		l.serveTxnCommit(r, commit)
		return
	}
	if !l.push(input{req: r}) {
		if to, ok := c.To.(Decliner); ok {
			to.Decline(r.Fail(image.CoordinatorNotAvailable), true)
			return
		}
		l.refuse(r, image.CoordinatorNotAvailable)
	}
}

// refuse fails a request that does not reach the loop.
func (l *Loop) refuse(r *Request, code image.Code) {
	l.cfg.Metrics.countResponse(r.Key, code)
	r.To.Reply(r.Fail(code))
}

// lookups saves each commit the allocation of its [protocol.Question].
var lookups = sync.Pool{New: func() any { return new(protocol.Question) }}

// maxPooledTopics bounds the memory that a pooled value keeps.
const maxPooledTopics = 4096

// resolve looks up the topics that a request refers to. False means that the client has to retry.
func (l *Loop) resolve(r *Request, req protocol.Questioner) bool {
	q := lookups.Get().(*protocol.Question)
	q.Lanes, _ = l.core.LaneTables()
	q.Apps, _ = l.Apps()
	if r.Key == int16(kmsg.JoinGroup) {
		req.Question(q, l.core.assigned.has)
	} else {
		req.Question(q, l.isRange)
	}
	resolved, changed, ok := l.resolver.Resolve(q)
	if ok {
		req.Accept(resolved)
		r.ChangedTopics = changed
		for _, part := range q.Refused {
			n := event.Notice{Kind: event.RequestRefused, Group: part.Group, Reason: part.Reason}
			l.do(func(now time.Time) { l.notices.write(now, &n) })
		}
	}
	if cap(q.Topics) <= maxPooledTopics {
		q.Reset()
		lookups.Put(q)
	}
	return ok
}
