package coordinator

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/protocol"
)

// ErrNotLeading means that this node is not the leader, or could not verify that it is.
var ErrNotLeading = errors.New("coordinator: this node does not lead")

// Description is a group with its committed offsets, as the machine returns them.
type Description struct {
	event.DescribedGroup
	Offsets []event.FetchedTopic // by topic, then by partition; without topics that were deleted
}

// EachGroup calls visit with every group, in no particular order. visit runs on the loop, and may still run after an error was returned.
func (l *Loop) EachGroup(ctx context.Context, visit func(event.ListedGroup)) error {
	code, err := l.query(ctx, func(id event.ReqID) event.Event { return event.List{Req: id, Visit: visit} }, func(res event.Result) image.Code {
		return res.(event.ListResult).Code
	})
	if err == nil && code != image.None {
		err = ErrNotLeading
	}
	return err
}

// HasMembers reports whether a group has members. Unlike the image, it counts those that wait in their first join.
func (l *Loop) HasMembers(ctx context.Context, name string) (bool, error) {
	has := false
	code, err := l.query(ctx, func(id event.ReqID) event.Event {
		return event.Describe{Req: id, Groups: []string{name}}
	}, func(res event.Result) image.Code {
		g := &res.(event.DescribeResult).Groups[0]
		has = len(g.Members) > 0
		return g.Code
	})
	if err == nil && code != image.None {
		err = ErrNotLeading
	}
	return err == nil && has, err
}

// Group describes one group; ok is false when there is none.
func (l *Loop) Group(ctx context.Context, name string) (d Description, ok bool, err error) {
	out := new(Description)
	code, err := l.query(ctx, func(id event.ReqID) event.Event {
		// v6 of DescribeGroups distinguishes a missing group from a dead one.
		return event.Describe{Req: id, Version: 6, Groups: []string{name}}
	}, func(res event.Result) image.Code {
		g := &res.(event.DescribeResult).Groups[0]
		out.DescribedGroup = *g
		return g.Code
	})
	switch {
	case err != nil || code == image.GroupIDNotFound:
		return d, false, err
	case code != image.None:
		return d, false, ErrNotLeading
	}
	l.resolver.ConfirmGroup(name)
	code, err = l.query(ctx, func(id event.ReqID) event.Event {
		return event.Fetch{Req: id, Groups: []event.FetchGroup{{Group: name, MemberEpoch: -1, All: true}}}
	}, func(res event.Result) image.Code {
		g := &res.(event.FetchResult).Groups[0]
		out.Offsets = protocol.Present(g.Topics, l.resolver.Known())
		return g.Code
	})
	if err == nil && code != image.None {
		err = ErrNotLeading
	}
	if err != nil {
		return d, false, err
	}
	return *out, true, nil
}

// query sends an internal event to the state machine, and waits until its result has been read and leadership has been verified.
func (l *Loop) query(ctx context.Context, ev func(event.ReqID) event.Event, read func(event.Result) image.Code) (image.Code, error) {
	q := &internalRequest{event: ev, read: read, done: make(chan struct{})}
	if !l.push(input{req: &Request{Request: q, Key: internalKey, To: q, Read: true}}) {
		return 0, ErrClosed
	}
	select {
	case <-q.done:
		return q.code, nil
	case <-ctx.Done():
		return 0, ctx.Err() // the result is written to q, which is no longer read
	}
}

// internalKey takes the place of the API key in a [Request] of query.
const internalKey = -1

// internalRequest is a [Request] of the daemon itself.
type internalRequest struct {
	event func(event.ReqID) event.Event
	read  func(event.Result) image.Code
	code  image.Code
	done  chan struct{}
}

// Event implements protocol.Request.
func (q *internalRequest) Event(id event.ReqID) event.Event { return q.event(id) }

// Answer implements protocol.Request.
func (q *internalRequest) Answer(res event.Result) kmsg.Response {
	q.code = q.read(res)
	return nil
}

// Fail implements protocol.Request.
func (q *internalRequest) Fail(code image.Code) kmsg.Response {
	q.code = code
	return nil
}

// Reply implements [Replier].
func (q *internalRequest) Reply(kmsg.Response) { close(q.done) }

// WhileUnread calls propose if no group with members reads a topic, and otherwise returns the name of such a group. Later decisions
// of groups follow the proposal in the log. A group with staged offsets of the topic is returned too, with the error [ErrStaged].
func (l *Loop) WhileUnread(topic string, id image.TopicID, propose func() error) (reader string, err error) {
	closed := l.call(func(time.Time) {
		if reader = l.core.m.ReaderOf(topic, id); reader != "" {
			return
		}
		if reader, err = stagerOf(l.core.m.Image(), topic), ErrStaged; reader == "" {
			err = propose()
		}
	})
	return reader, errors.Join(closed, err)
}
