package service

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/raftstore"
)

var opSwitch = admin.Op[switchRequest, admin.None]{
	Name: "lane-switch", Place: admin.Leader, Codes: map[string]error{"invalid": laneconfig.ErrRefused},
}

type switchRequest struct {
	Switch *laneSwitch `json:"lane_switch,omitempty"`
}

type laneSwitch struct {
	Group  string       `json:"group"`
	Update *lane.Update `json:"update,omitempty"`
	// Sets has those of [lane.NewerFields] that the update replaces. They are not in its Keep, which v0.5.0 sends without them.
	Sets lane.Fields `json:"sets,omitempty"`
}

// UpdateLanes implements gateway.LaneAdmin.
func (svc *Service) UpdateLanes(ctx context.Context, group string, update lane.Update) error {
	sets := lane.NewerFields &^ update.Keep
	ordersKeyless := sets&lane.FieldKeyless != 0 && !update.KeylessSpread
	if (!update.FitV1() || ordersKeyless) && svc.node.ClusterVersion() < version.V2 { // an older leader would drop the field, and report success
		return fmt.Errorf("%w: %s", laneconfig.ErrRefused, lane.OptionTooEarly)
	}
	update.Keep &^= lane.NewerFields
	_, err := opSwitch.AtLeader(ctx, svc.cfg.Admin, switchRequest{&laneSwitch{group, &update, sets}})
	return err
}

func (svc *Service) serveSwitch(ctx context.Context, req switchRequest) (admin.None, error) {
	if req.Switch == nil || req.Switch.Update == nil || req.Switch.Update.Mode > lane.Off {
		return admin.None{}, admin.ErrMalformed
	}
	update := *req.Switch.Update
	update.Keep |= lane.NewerFields &^ req.Switch.Sets
	return admin.None{}, svc.storeLaneSwitch(ctx, req.Switch.Group, update)
}

// ListLanes implements gateway.LaneAdmin.
func (svc *Service) ListLanes(ctx context.Context) (laneconfig.Groups, error) {
	list, err := svc.cfg.Reports.Lanes(ctx)
	if errors.Is(err, httpapi.ErrUnavailable) && svc.node.Clustered() {
		err = svc.askLeader(ctx, httpapi.LanesPath, &list)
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
// httpapi.ErrNotFound for a group that the leader does not have.
func (svc *Service) askLeader(ctx context.Context, path string, response any) error {
	status, body, err := svc.cfg.ForwardHTTP(ctx, path)
	switch {
	case err != nil:
		return fmt.Errorf("cannot reach the leader: %w", err)
	case status == http.StatusNotFound:
		return httpapi.ErrNotFound
	case status != http.StatusOK:
		var problem httpapi.Problem
		_ = json.Unmarshal(body, &problem) // the status suffices
		return fmt.Errorf("the leader responded with status %d: %s", status, problem.Error)
	}
	return json.Unmarshal(body, response)
}

// storeLaneSwitch updates the switch of a group, on the leader.
func (svc *Service) storeLaneSwitch(ctx context.Context, group string, update lane.Update) error {
	loop := svc.node.Loop()
	if loop == nil {
		return raftstore.ErrNotLeader
	}
	if update.Keep&lane.FieldMode == 0 && update.Mode.Enabled() {
		if missing := svc.cfg.Homes.Driver().MissingACL(ctx, group); missing != "" {
			return fmt.Errorf("%w: %s", laneconfig.ErrRefused, missing.Reason())
		}
	}
	if err := svc.checkHeader(ctx, group, update); err != nil {
		return err
	}
	result, err := loop.SetLanes(ctx, group, update)
	switch {
	case err != nil:
		return coordinator.AsNotLeader(err)
	case result.Code == image.InvalidConfig:
		return fmt.Errorf("%w: %s", laneconfig.ErrRefused, result.Message)
	case result.Code != image.None:
		return fmt.Errorf("the coordinator responded with %s", strings.TrimSpace(result.Code.String()+" "+result.Message))
	}
	return nil
}
