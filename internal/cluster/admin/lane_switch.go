package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/raftstore"
)

// opLaneSwitch sets the lane mode of a group; it is sent to the leader.
const opLaneSwitch = "lane-switch"

// laneSwitch is the content of an opLaneSwitch request.
type laneSwitch struct {
	Group  string       `json:"group"`
	Mode   lane.Mode    `json:"mode"` // for v0.3.0, which neither reads nor sends Update
	Update *lane.Update `json:"update,omitempty"`
}

// laneSwitchCodes are the error codes of opLaneSwitch, in addition to the common codes.
var laneSwitchCodes = map[string]error{"invalid": laneconfig.ErrRefused, "behind": laneconfig.ErrBehind}

// SwitchLanes has the leader update the lane switch of a group; it returns the errors of [Server.SetLanes]. It retries across elections.
func (s *Server) SwitchLanes(ctx context.Context, group string, update lane.Update) error {
	store := s.store.Load()
	if store == nil {
		return ErrStarting
	}
	mode, _ := update.AsMode(group)
	r := s.toLeader(ctx, store, &request{Op: opLaneSwitch, LaneSwitch: &laneSwitch{group, mode, &update}})
	if is, ok := laneSwitchCodes[r.Code]; ok {
		return &responseError{r.Error, is}
	}
	if r.Code == codeRefused { // the response of a release without lanes
		return fmt.Errorf("%w: %s", laneconfig.ErrBehind, r.Error)
	}
	return r.err()
}

func (s *Server) switchLanes(ctx context.Context, req *laneSwitch) *response {
	if req == nil || req.Mode > lane.Off {
		return outcome(errFrame)
	}
	update := lane.SetMode(req.Mode)
	if req.Update != nil {
		update = *req.Update
	}
	err := s.SetLanes(ctx, req.Group, update)
	for code, is := range laneSwitchCodes {
		if errors.Is(err, is) {
			return &response{Code: code, Error: raftstore.Sentence(err).Error()}
		}
	}
	return outcome(err)
}
