package homes

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
)

// maxQueried bounds the groups of one query.
const maxQueried = 256

type memberQuery struct {
	group string
	seen  chan map[string]home.Sighting // with a buffer
}

func (d *Driver) querySightings(ctx context.Context, group string) (map[string]home.Sighting, error) {
	req := memberQuery{group, make(chan map[string]home.Sighting, 1)}
	select {
	case d.queries <- req:
	case <-ctx.Done():
	}
	select {
	case seen := <-req.seen:
		return seen, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// serveQueries asks the gateways once for all groups that wait.
func (d *Driver) serveQueries(ctx context.Context) {
	for {
		select {
		case first := <-d.queries:
			d.queryAll(ctx, d.waitingQueries(first))
		case <-ctx.Done():
			return
		}
	}
}

func (d *Driver) waitingQueries(requests ...memberQuery) []memberQuery {
	for len(requests) < maxQueried {
		select {
		case req := <-d.queries:
			requests = append(requests, req)
		default:
			return requests
		}
	}
	return requests
}

func (d *Driver) queryAll(ctx context.Context, requests []memberQuery) {
	groups := make([]string, len(requests))
	for i, req := range requests {
		groups[i] = req.group
	}
	began := time.Now()
	members := d.cfg.QueryMembers(ctx, groups)
	for _, req := range requests {
		seen := make(map[string]home.Sighting)
		for _, m := range members[req.group] {
			seen[m.ID] = home.Sighting{At: began.Add(-m.Age), Released: m.Released}
		}
		req.seen <- seen
	}
}
