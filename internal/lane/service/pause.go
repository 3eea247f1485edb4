package service

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/raftstore"
)

// opPause reads or changes the pause of a group.
var opPause = admin.Op[pauseRequest, pauseResponse]{Name: "group-pause", Place: admin.Leader}

type pauseRequest struct {
	Group  string                  `json:"group"`
	User   string                  `json:"user,omitempty"`
	Change *laneconfig.PauseChange `json:"pause_change,omitempty"` // nil: it is only read
}

type pauseResponse struct {
	Pause   *laneconfig.Pause    `json:"pause,omitempty"`
	Refusal *laneconfig.KeyError `json:"refusal,omitempty"`
}

// Pause implements gateway.LaneAdmin.
func (svc *Service) Pause(ctx context.Context, group, user string, c *laneconfig.PauseChange) (*laneconfig.Pause, error) {
	r, err := opPause.AtLeader(ctx, svc.cfg.Admin, pauseRequest{group, user, c})
	switch {
	case r.Refusal != nil:
		return nil, r.Refusal
	case errors.Is(err, admin.ErrRefused) && svc.node.ClusterVersion() < version.V2:
		return nil, refuseKeys(image.InvalidRequest, "a pause needs this release on every daemon; finish the upgrade first")
	}
	return r.Pause, err
}

func (svc *Service) servePause(ctx context.Context, req pauseRequest) (r pauseResponse, err error) {
	r.Pause, err = svc.storePause(ctx, &req)
	r.Refusal, _ = errors.AsType[*laneconfig.KeyError](err)
	return r, err
}

// storePause runs on the leader.
func (svc *Service) storePause(ctx context.Context, req *pauseRequest) (*laneconfig.Pause, error) {
	loop, c := svc.node.Loop(), req.Change
	if loop == nil {
		return nil, raftstore.ErrNotLeader
	}
	send := func(op event.PauseOp) (*laneconfig.Pause, error) {
		change := event.ChangePause{Op: op, Group: req.Group, User: req.User}
		if c != nil {
			change.Reason, change.Token = c.Reason, c.Token
			change.For = time.Duration(c.Millis) * time.Millisecond
		}
		switch result, err := loop.ChangePause(ctx, change); {
		case err != nil:
			return nil, coordinator.AsNotLeader(err)
		case result.Message != "":
			return nil, refuseKeys(result.Code, "%s", result.Message)
		case result.Code != image.None:
			return nil, fmt.Errorf("the coordinator responded with %s", result.Code)
		default:
			return coordinator.PauseJSON(result.Pause), nil
		}
	}
	switch {
	case c == nil:
		return send(event.ReadPause)
	case !c.Paused:
		if c.Token == 0 { // a command's pause is too brief to matter, and it has no time to spare
			svc.cfg.Homes.Driver().CommitAdded(ctx, req.Group)
		}
		return send(event.EndPause)
	case c.Renew:
		return send(event.RenewPause)
	}
	before, err := send(event.CheckPause)
	if err == nil && before == nil {
		err = incident{svc, loop, req.Group}.refusal(svc.cfg.Homes.Driver().CommitStarts(ctx, req.Group, c.Force))
	}
	if err != nil {
		return nil, err
	}
	return send(event.BeginPause)
}
