package admin

import (
	"context"
	"encoding/json"

	"github.com/coordinatord/coordinatord/internal/home/transit"
)

// Transit returns the members that use the node's gateway, in the order of the groups. After an error, and from a node before v0.4.0,
// the result is shorter than groups.
func (c *Client) Transit(ctx context.Context, groups []string) (members [][]transit.Member) {
	for len(members) < len(groups) {
		r, err := c.call(ctx, &request{Op: opTransit, Groups: fitting(groups[len(members):])})
		if err != nil || len(r.Transit) == 0 {
			return members
		}
		members = append(members, r.Transit...)
	}
	return members[:len(groups)]
}

// transit responds for as many groups as fit into a frame.
func (s *Server) transit(groups []string) *response {
	members := make([][]transit.Member, len(groups))
	for i, group := range groups {
		members[i] = fitting(s.Transit(group))
	}
	return &response{Transit: fitting(members)}
}

// fitting returns the first element, and as many more as fit into a frame.
func fitting[T any](all []T) []T {
	const envelope = 1 << 10
	size := envelope
	for i := range all {
		encoded, _ := json.Marshal(all[i]) // plain data
		size += len(encoded) + len(",")
		if size > maxFrame && i > 0 {
			return all[:i]
		}
	}
	return all
}
