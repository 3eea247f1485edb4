package guardmember

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// usualSessions are tried at brokers that hide their limits, those near [DefaultSession] first.
var usualSessions = []time.Duration{30 * time.Second, time.Minute, 20 * time.Second, 2 * time.Minute, 10 * time.Second, 5 * time.Minute}

// sendJoin joins with a session timeout that the brokers accept. Their refusal of one changes nothing in the group.
func (s *session) sendJoin(ctx context.Context, conn kmsg.Requestor) (*kmsg.JoinGroupResponse, error) {
	s.timeout = s.pool.cfg.Directory.GroupSettings().NearestSession(s.timeout)
	resp, err := s.joinRequest().RequestWith(ctx, conn)
	refused := func() bool { return err == nil && resp.ErrorCode == kerr.InvalidSessionTimeout.Code }
	try := func(sessions []time.Duration) {
		for i := 0; i < len(sessions) && refused(); i++ {
			s.timeout = sessions[i]
			resp, err = s.joinRequest().RequestWith(ctx, conn)
		}
	}
	try(usualSessions)
	if refused() && s.pool.cfg.Sessions != nil {
		try(s.pool.cfg.Sessions(ctx, s.group))
	}
	return resp, err
}

// firstJoin asks for a member id. In a group that has reached the brokers' group.max.size, it first removes one of the given members.
func (s *session) firstJoin(ctx context.Context, conn kmsg.Requestor, remove []Member) (*kmsg.JoinGroupResponse, error) {
	resp, err := s.requestID(ctx, conn)
	if err != nil || resp.ErrorCode != kerr.GroupMaxSizeReached.Code || len(remove) == 0 {
		return resp, err
	}
	if err := s.pool.remove(ctx, s.group, remove[:1]); err != nil {
		return nil, err
	}
	return s.requestID(ctx, conn)
}
