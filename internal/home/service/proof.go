package service

import (
	"context"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/home/proof"
	"github.com/coordinatord/coordinatord/raftstore"
)

var opProve = admin.Op[proveRequest, proveResponse]{Name: "prove", Place: admin.Leader, Bounded: true}

type proveRequest struct {
	Group  string   `json:"group"`
	Topics []string `json:"topics,omitempty"`
}

type proveResponse struct {
	Missing proof.MissingACL `json:"missing_acl,omitempty"`
}

// MissingACL implements gateway.Homes. The leader's login and settings decide.
func (svc *Service) MissingACL(ctx context.Context, group string, topics ...string) proof.MissingACL {
	if !svc.Takes(group) {
		return ""
	}
	resp, _ := opProve.AtLeader(ctx, svc.cfg.Admin, proveRequest{group, fitting(topics)})
	return resp.Missing
}

func (svc *Service) serveProve(ctx context.Context, req proveRequest) (proveResponse, error) {
	if svc.node.Store() == nil {
		return proveResponse{}, raftstore.ErrNotLeader
	}
	return proveResponse{svc.driver.MissingACL(ctx, req.Group, req.Topics...)}, nil
}
