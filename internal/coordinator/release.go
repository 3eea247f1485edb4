package coordinator

import (
	"context"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Release sets the step of a group that returns to Kafka; see [event.Release]. ReleaseClose also removes all members, whether they have
// revoked or not. The caller repeats it until the result is Merged or Final, and ends with ReleaseOff, also after the return.
func (l *Loop) Release(ctx context.Context, group string, step event.ReleaseStep) (event.ReleaseResult, error) {
	r, err := l.releaseStep(ctx, group, step)
	if err != nil || step != event.ReleaseClose || len(r.Members) == 0 {
		return r, err
	}
	if err := l.RemoveMembers(ctx, group, r.Members); err != nil {
		return r, err
	}
	return l.releaseStep(ctx, group, step)
}

// RemoveMembers removes members of a group that returns to Kafka. A refusal is no error: the caller sees that a member is left.
func (l *Loop) RemoveMembers(ctx context.Context, group string, ids []string) error {
	if len(ids) == 0 {
		return nil
	}
	members := make([]event.LeaveMember, len(ids))
	for i, id := range ids {
		members[i] = event.LeaveMember{MemberID: id, Reason: "the group returns to Kafka"}
	}
	leave := func(id event.ReqID) event.Event {
		return event.Leave{Req: id, Version: 5, Group: group, Members: members}
	}
	_, err := l.query(ctx, leave, resultCode)
	return err
}

func (l *Loop) releaseStep(ctx context.Context, group string, step event.ReleaseStep) (event.ReleaseResult, error) {
	out := new(event.ReleaseResult)
	code, err := l.query(ctx, func(id event.ReqID) event.Event { return event.Release{Req: id, Group: group, Step: step} }, func(res event.Result) image.Code {
		*out = res.(event.ReleaseResult)
		return out.Code
	})
	if err == nil && code != image.None {
		err = ErrNotLeading
	}
	if err != nil {
		return event.ReleaseResult{}, err
	}
	return *out, nil
}
