package service

import (
	"context"
	"errors"
	"fmt"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/internal/view/registry"
)

var (
	opChange = admin.Op[changeRequest, admin.None]{Name: "views", Place: admin.Leader, Codes: map[string]error{
		"exists": view.ErrExists, "unknown": view.ErrUnknown, "invalid": view.ErrInvalid, "full": view.ErrFull, "read": view.ErrRead,
		admin.CodeNoLeader: view.ErrNoLeader,
	}}
	opSummaries = admin.Op[summariesRequest, admin.None]{Name: "summaries", Place: admin.Leader}
	opRefusals  = admin.Op[admin.None, refusalsResponse]{Name: "refusals", Place: admin.EarlyReceiver}
)

type changeRequest struct {
	Change *registry.Change `json:"views,omitempty"`
}

type summariesRequest struct {
	Image []byte `json:"summaries,omitempty"`
}

type refusalsResponse struct {
	Refusals []cache.Refusal `json:"refusals,omitempty"`
}

// changeAtLeader returns the errors of [registry.Registry.Decide].
func (svc *Service) changeAtLeader(ctx context.Context, c registry.Change) error {
	_, err := opChange.AtLeader(ctx, svc.cfg.Admin, changeRequest{&c})
	if errors.Is(err, view.ErrNoLeader) {
		return fmt.Errorf("%w: %w", view.ErrNoLeader, err)
	}
	return err
}

func (svc *Service) serveChange(ctx context.Context, req changeRequest) (admin.None, error) {
	if req.Change == nil {
		return admin.None{}, admin.ErrMalformed
	}
	return admin.None{}, svc.Registry.Decide(ctx, *req.Change)
}

func (svc *Service) mergeAtLeader(ctx context.Context, news []*summary.Summary) error {
	sorted, _ := new(summary.Image).With(news, func(fetch.Log, fetch.Rule) bool { return true })
	_, err := opSummaries.AtLeader(ctx, svc.cfg.Admin, summariesRequest{summary.Append(nil, sorted)})
	return err
}

func (svc *Service) serveSummaries(ctx context.Context, req summariesRequest) (admin.None, error) {
	news, err := summary.Decode(req.Image)
	if err != nil {
		return admin.None{}, err
	}
	return admin.None{}, svc.mergeSummaries(ctx, news.Summaries)
}

func (svc *Service) serveRefusals(context.Context, admin.None) (refusalsResponse, error) {
	return refusalsResponse{svc.ownRefusals()}, nil
}
