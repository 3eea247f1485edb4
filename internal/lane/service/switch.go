package service

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/feature"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/httpapi"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/raftstore"
)

var opSwitch = admin.Op[switchRequest, admin.None]{
	Name: "lane-switch", Place: admin.Leader, Codes: map[string]error{"invalid": laneconfig.ErrRefused, "behind": laneconfig.ErrBehind},
}

type switchRequest struct {
	Switch *laneSwitch `json:"lane_switch,omitempty"`
}

type laneSwitch struct {
	Group  string       `json:"group"`
	Mode   lane.Mode    `json:"mode"` // for v0.3.0, which neither reads nor sends Update
	Update *lane.Update `json:"update,omitempty"`
}

// SetLanes implements gateway.LaneSwitch.
func (svc *Service) SetLanes(ctx context.Context, group string, mode lane.Mode) error {
	return svc.UpdateLanes(ctx, group, lane.SetMode(mode))
}

// UpdateLanes implements gateway.LaneAdmin.
func (svc *Service) UpdateLanes(ctx context.Context, group string, update lane.Update) error {
	if err := svc.allKnow(group, update); err != nil { // an older leader could not name the nodes, and would ignore the options
		return err
	}
	mode, _ := update.AsMode(group)
	_, err := opSwitch.AtLeader(ctx, svc.cfg.Admin, switchRequest{&laneSwitch{group, mode, &update}})
	if errors.Is(err, admin.ErrRefused) { // the response of a release without lanes
		return fmt.Errorf("%w: %w", laneconfig.ErrBehind, err)
	}
	return err
}

func (svc *Service) serveSwitch(ctx context.Context, req switchRequest) (admin.None, error) {
	if req.Switch == nil || req.Switch.Mode > lane.Off {
		return admin.None{}, admin.ErrMalformed
	}
	update := lane.SetMode(req.Switch.Mode)
	if req.Switch.Update != nil {
		update = *req.Switch.Update
	}
	return admin.None{}, svc.storeLaneSwitch(ctx, req.Switch.Group, update)
}

// ListLanes implements gateway.LaneSwitch.
func (svc *Service) ListLanes(ctx context.Context) (laneconfig.Groups, error) {
	list, err := svc.cfg.Reports.Lanes(ctx)
	if errors.Is(err, httpapi.ErrUnavailable) && svc.node.Clustered() {
		err = svc.askLeader(ctx, httpapi.LanesPath, &list)
	}
	if errors.Is(err, laneconfig.ErrBehind) { // a leader without lanes
		return list, nil
	}
	return list, err
}

// ParkedGroups lets the gateway serve [laneconfig.ParkedList].
func (svc *Service) ParkedGroups(ctx context.Context) (laneconfig.ParkedGroups, error) {
	list, err := svc.cfg.Reports.ParkedGroups(ctx)
	if errors.Is(err, httpapi.ErrUnavailable) && svc.node.Clustered() {
		err = svc.askLeader(ctx, httpapi.ParkedPath, &list)
	}
	return list, err
}

// CheckLanes implements gateway.LaneAdmin.
func (svc *Service) CheckLanes(ctx context.Context, group string) (laneconfig.Report, error) {
	report, err := svc.cfg.Reports.CheckLanes(ctx, group)
	if errors.Is(err, httpapi.ErrUnavailable) && svc.node.Clustered() {
		err = svc.askLeader(ctx, httpapi.GroupPath(group)+"/lanes", &report)
	}
	return report, err
}

// askLeader reaches the leader as the HTTP API does, whose responses may exceed the peer port's limit for admin messages. It returns
// laneconfig.ErrBehind if the leader does not know the path.
func (svc *Service) askLeader(ctx context.Context, path string, response any) error {
	status, body, err := svc.cfg.ForwardHTTP(ctx, path)
	switch {
	case err != nil:
		return fmt.Errorf("cannot reach the leader: %w", err)
	case status == http.StatusNotFound:
		return laneconfig.ErrBehind
	case status != http.StatusOK:
		var problem httpapi.Problem
		_ = json.Unmarshal(body, &problem) // the status suffices
		return fmt.Errorf("the leader responded with status %d: %s", status, problem.Error)
	}
	return json.Unmarshal(body, response)
}

// allKnow returns an error that names the daemons whose release could not store an update.
func (svc *Service) allKnow(group string, update lane.Update) error {
	if outdated := svc.node.MembersWithout(feature.Lanes); outdated != nil {
		return fmt.Errorf("%w: upgrade or remove %s first", laneconfig.ErrBehind, strings.Join(outdated, " and "))
	}
	if _, ok := update.AsMode(group); ok && update.Keep&lane.FieldMode == 0 {
		return nil
	}
	needed := feature.Lanes2
	if update.ParkAfter != 0 {
		needed = feature.Parks
	}
	if outdated := svc.node.MembersWithout(needed); outdated != nil {
		return fmt.Errorf("the options of %w: upgrade or remove %s first", laneconfig.ErrBehind, strings.Join(outdated, " and "))
	}
	return nil
}

// storeLaneSwitch updates the switch of a group, on the leader.
func (svc *Service) storeLaneSwitch(ctx context.Context, group string, update lane.Update) error {
	if err := svc.allKnow(group, update); err != nil {
		return err
	}
	loop := svc.node.Loop()
	if loop == nil {
		return raftstore.ErrNotLeader
	}
	result, err := loop.SetLanes(ctx, group, update)
	switch {
	case err != nil:
		return coordinator.AsNotLeader(err)
	case result.Code == image.InvalidConfig:
		return fmt.Errorf("%w: %s", laneconfig.ErrRefused, result.Message)
	case result.Code == image.UnsupportedVersion:
		return fmt.Errorf("%w: coordinatord cluster members lists them", laneconfig.ErrBehind)
	case result.Code != image.None:
		return fmt.Errorf("the coordinator responded with %s", strings.TrimSpace(result.Code.String()+" "+result.Message))
	}
	return nil
}
