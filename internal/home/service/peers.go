package service

import (
	"context"
	"encoding/json"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/home/transit"
)

var opTransit = admin.Op[transitRequest, transitResponse]{Name: "transit", Place: admin.EarlyReceiver}

type transitRequest struct {
	Groups []string `json:"groups,omitempty"`
}

type transitResponse struct {
	Transit [][]transit.Member `json:"transit,omitempty"`
}

// transitAt returns the members that use the node's gateway, in the order of the groups. After an error, the result is shorter than groups.
func transitAt(ctx context.Context, c *admin.Client, groups []string) (members [][]transit.Member) {
	for len(members) < len(groups) {
		r, err := opTransit.At(ctx, c, transitRequest{fitting(groups[len(members):])})
		if err != nil || len(r.Transit) == 0 {
			return members
		}
		members = append(members, r.Transit...)
	}
	return members[:len(groups)]
}

// handleTransit responds for as many groups as fit into a frame.
func handleTransit(s *admin.Server, membersOf func(group string) []transit.Member) {
	opTransit.Handle(s, func(_ context.Context, req transitRequest) (transitResponse, error) {
		members := make([][]transit.Member, len(req.Groups))
		for i, group := range req.Groups {
			members[i] = fitting(membersOf(group))
		}
		return transitResponse{fitting(members)}, nil
	})
}

// fitting returns the first element, and as many more as fit into a frame.
func fitting[T any](all []T) []T {
	const envelope = 1 << 10
	size := envelope
	for i := range all {
		encoded, _ := json.Marshal(all[i]) // plain data
		size += len(encoded) + len(",")
		if size > admin.MaxFrame && i > 0 {
			return all[:i]
		}
	}
	return all
}
