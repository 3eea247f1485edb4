package service

import (
	"context"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

var (
	// opScale reads or changes the record of an application.
	opScale = admin.Op[request, statusResponse]{
		Name: "scale", Place: admin.Leader,
		Codes: map[string]error{"invalid": scale.ErrRefused, "stale": scale.ErrStale, "waiting": scale.ErrWaiting},
	}
	// opSeal has the receiver apply and store that record.
	opSeal = admin.Op[request, admin.None]{Name: "scale-seal"}
	// opStarts asks the receiver where tasks have begun to read.
	opStarts = admin.Op[request, startsResponse]{Name: "scale-starts"}
)

type request struct {
	Scale *scaleRequest `json:"scale,omitempty"`
}

// scaleRequest is the content of these operations.
type scaleRequest struct {
	scale.Query
	Change   *scale.Change `json:"change,omitempty"`
	User     string        `json:"user,omitempty"`
	Sequence uint64        `json:"sequence,omitempty"`
}

type statusResponse struct {
	Status scale.Status `json:"scale,omitzero"`
}

// startsResponse keeps nil and empty apart.
type startsResponse struct {
	Starts scale.Starts `json:"task_starts,omitzero"`
}

// ScaleStatus implements gateway.ScaleAdmin.
func (svc *Service) ScaleStatus(ctx context.Context, q scale.Query) (scale.Status, error) {
	r, err := opScale.AtLeader(ctx, svc.cfg.Admin, request{&scaleRequest{Query: q}})
	if err == nil && q.Versions {
		r.Status.Versions = svc.versions(ctx, q.Name)
	}
	return r.Status, err
}

// ChangeScale implements gateway.ScaleAdmin.
func (svc *Service) ChangeScale(ctx context.Context, c *scale.Change, user string) error {
	_, err := opScale.AtLeader(ctx, svc.cfg.Admin, request{&scaleRequest{Change: c, User: user}})
	return err
}

func (svc *Service) serveScale(ctx context.Context, req request) (r statusResponse, err error) {
	switch {
	case req.Scale == nil:
		err = admin.ErrMalformed
	case req.Scale.Change == nil:
		r.Status, err = svc.node.Loop().ScaleStatus(ctx, req.Scale.Query)
		r.Status.KnowsParts = err == nil
		r.Status.KnowsUndo = err == nil && svc.node.ClusterVersion() >= version.V2
	case (req.Scale.Change.Phase == scale.Undoing || req.Scale.Change.HasOrdered() || !req.Scale.Change.Releases.IsZero()) && svc.node.ClusterVersion() < version.V2:
		err = scale.Refusef("a daemon of v0.5.0 cannot store this change: upgrade all of them first")
	default:
		err = svc.driver.Change(ctx, req.Scale.Change, req.Scale.User)
	}
	return r, coordinator.AsNotLeader(err)
}

func (svc *Service) serveSeal(ctx context.Context, req request) (admin.None, error) {
	if req.Scale == nil {
		return admin.None{}, admin.ErrMalformed
	}
	return admin.None{}, svc.seal(ctx, req.Scale.Name, req.Scale.Sequence)
}

func (svc *Service) sealAt(ctx context.Context, id uint64, app string, sequence uint64) error {
	if id == svc.node.ID() {
		return svc.seal(ctx, app, sequence)
	}
	_, err := opSeal.At(ctx, svc.node.ClientOf(id), request{&scaleRequest{Name: app, Sequence: sequence}})
	return err
}

func (svc *Service) serveStarts(_ context.Context, req request) (startsResponse, error) {
	if req.Scale == nil {
		return startsResponse{}, admin.ErrMalformed
	}
	return startsResponse{svc.ownStarts(req.Scale.Query)}, nil
}
