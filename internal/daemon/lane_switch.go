package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/httpapi"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/raftstore"
)

// laneSwitch implements gateway.LaneSwitch on any node.
type laneSwitch struct{ p *process }

// SetLanes implements gateway.LaneSwitch.
func (s laneSwitch) SetLanes(ctx context.Context, group string, mode lane.Mode) error {
	if !s.p.cfg.clustered() {
		return s.p.storeLaneMode(ctx, group, mode)
	}
	if err := s.p.allKnowLanes(); err != nil { // an older leader could not name the nodes
		return err
	}
	return s.p.admin.SwitchLanes(ctx, group, mode)
}

// ListLanes implements gateway.LaneSwitch. It reaches the leader as the HTTP API does, whose responses may exceed the peer port's limit
// for admin messages.
func (s laneSwitch) ListLanes(ctx context.Context) (laneconfig.Groups, error) {
	list, err := s.p.Lanes(ctx)
	if !errors.Is(err, httpapi.ErrUnavailable) || !s.p.cfg.clustered() {
		return list, err
	}
	status, body, err := s.p.forwardHTTP(ctx, httpapi.LanesPath)
	switch {
	case err != nil:
		return list, fmt.Errorf("cannot reach the leader: %w", err)
	case status == http.StatusNotFound: // a leader without lanes
		return list, nil
	case status != http.StatusOK:
		var problem httpapi.Problem
		_ = json.Unmarshal(body, &problem) // the status suffices
		return list, fmt.Errorf("the leader responded with status %d: %s", status, problem.Error)
	}
	err = json.Unmarshal(body, &list)
	return list, err
}

func (p *process) allKnowLanes() error {
	if behind := p.membersWithout(featureLanes); behind != nil {
		return fmt.Errorf("%w: upgrade or remove %s first", laneconfig.ErrBehind, strings.Join(behind, " and "))
	}
	return nil
}

// storeLaneMode sets the mode of a group, on the leader.
func (p *process) storeLaneMode(ctx context.Context, group string, mode lane.Mode) error {
	if err := p.allKnowLanes(); err != nil {
		return err
	}
	loop := p.loop.Load()
	if loop == nil {
		return raftstore.ErrNotLeader
	}
	result, err := loop.SetLanes(ctx, group, mode)
	switch {
	case errors.Is(err, coordinator.ErrNotLeading), errors.Is(err, coordinator.ErrClosed):
		return raftstore.ErrNotLeader
	case err != nil:
		return err
	case result.Code == image.InvalidConfig:
		return fmt.Errorf("%w: %s", laneconfig.ErrRefused, result.Message)
	case result.Code == image.UnsupportedVersion:
		return fmt.Errorf("%w: coordinatord cluster members lists them", laneconfig.ErrBehind)
	case result.Code != image.None:
		return fmt.Errorf("the coordinator responded with %s", strings.TrimSpace(result.Code.String()+" "+result.Message))
	}
	return nil
}

// Lanes implements httpapi.Source.
func (p *process) Lanes(ctx context.Context) (laneconfig.Groups, error) {
	loop := p.loop.Load()
	if loop == nil {
		return laneconfig.Groups{}, fmt.Errorf("the groups are %w: the daemon is starting", httpapi.ErrUnavailable)
	}
	described, err := loop.ListLanes(ctx)
	list := laneconfig.Groups{Groups: make([]laneconfig.Group, len(described))}
	for i := range described {
		list.Groups[i] = *lanesJSON(&described[i])
	}
	return list, unavailable(err)
}

func lanesJSON(d *event.LaneDescription) *laneconfig.Group {
	if d == nil {
		return nil
	}
	return &laneconfig.Group{
		Group: d.Group, Mode: d.Mode.String(), BySetting: d.BySetting, Members: d.Members, Split: d.Split, Lanes: d.Lanes,
		Repeated: d.Repeated, Notes: d.Notes,
	}
}
