package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/coordinatord/coordinatord/gateway"
	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/httpapi"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/raftstore"
)

// laneSwitch implements gateway.LaneAdmin on any node.
type laneSwitch struct{ p *process }

var _ gateway.LaneAdmin = laneSwitch{}

// SetLanes implements gateway.LaneSwitch.
func (s laneSwitch) SetLanes(ctx context.Context, group string, mode lane.Mode) error {
	return s.UpdateLanes(ctx, group, lane.SetMode(mode))
}

// UpdateLanes implements gateway.LaneAdmin.
func (s laneSwitch) UpdateLanes(ctx context.Context, group string, update lane.Update) error {
	if !s.p.cfg.clustered() {
		return s.p.storeLaneSwitch(ctx, group, update)
	}
	if err := s.p.allKnow(group, update); err != nil { // an older leader could not name the nodes, and would ignore the options
		return err
	}
	return s.p.admin.SwitchLanes(ctx, group, update)
}

// ListLanes implements gateway.LaneSwitch.
func (s laneSwitch) ListLanes(ctx context.Context) (laneconfig.Groups, error) {
	list, err := s.p.Lanes(ctx)
	if errors.Is(err, httpapi.ErrUnavailable) && s.p.cfg.clustered() {
		err = s.askLeader(ctx, httpapi.LanesPath, &list)
	}
	if errors.Is(err, laneconfig.ErrBehind) { // a leader without lanes
		return list, nil
	}
	return list, err
}

// ParkedGroups lets the gateway serve [laneconfig.ParkedList].
func (s laneSwitch) ParkedGroups(ctx context.Context) (laneconfig.ParkedGroups, error) {
	list, err := s.p.ParkedGroups(ctx)
	if errors.Is(err, httpapi.ErrUnavailable) && s.p.cfg.clustered() {
		err = s.askLeader(ctx, httpapi.ParkedPath, &list)
	}
	return list, err
}

// CheckLanes implements gateway.LaneAdmin.
func (s laneSwitch) CheckLanes(ctx context.Context, group string) (laneconfig.Report, error) {
	report, err := s.p.CheckLanes(ctx, group)
	if errors.Is(err, httpapi.ErrUnavailable) && s.p.cfg.clustered() {
		err = s.askLeader(ctx, httpapi.GroupPath(group)+"/lanes", &report)
	}
	return report, err
}

// askLeader reaches the leader as the HTTP API does, whose responses may exceed the peer port's limit for admin messages. It returns
// laneconfig.ErrBehind if the leader does not know the path.
func (s laneSwitch) askLeader(ctx context.Context, path string, response any) error {
	status, body, err := s.p.forwardHTTP(ctx, path)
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
func (p *process) allKnow(group string, update lane.Update) error {
	if outdated := p.membersWithout(featureLanes); outdated != nil {
		return fmt.Errorf("%w: upgrade or remove %s first", laneconfig.ErrBehind, strings.Join(outdated, " and "))
	}
	if _, ok := update.AsMode(group); ok && update.Keep&lane.FieldMode == 0 {
		return nil
	}
	needed := featureLanes2
	if update.ParkAfter != 0 {
		needed = featureParks
	}
	if outdated := p.membersWithout(needed); outdated != nil {
		return fmt.Errorf("the options of %w: upgrade or remove %s first", laneconfig.ErrBehind, strings.Join(outdated, " and "))
	}
	return nil
}

// storeLaneSwitch updates the switch of a group, on the leader.
func (p *process) storeLaneSwitch(ctx context.Context, group string, update lane.Update) error {
	if err := p.allKnow(group, update); err != nil {
		return err
	}
	loop := p.loop.Load()
	if loop == nil {
		return raftstore.ErrNotLeader
	}
	result, err := loop.SetLanes(ctx, group, update)
	switch {
	case err != nil:
		return asNotLeader(err)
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
	g := &laneconfig.Group{
		Group: d.Group, Mode: d.Mode.String(), BySetting: d.BySetting, Members: d.Members, Split: d.Split, Lanes: d.Lanes,
		Use:      laneconfig.Use{UsefulConsumers: d.Useful, UsefulReason: d.UsefulWhy},
		Repeated: d.Repeated, Notes: d.Notes, Options: d.Options, NoMergeByDefault: d.NoMergeByDefault, Probe: d.Probe,
		Spread: d.Spread, Levelling: d.Levelling, WaitsFor: d.WaitsFor,
	}
	for _, f := range d.Findings {
		g.Findings = append(g.Findings, laneconfig.Finding{Kind: f.Kind, Cause: f.Cause, Topic: f.Topic, Member: f.Member, Text: f.Text})
	}
	return g
}
