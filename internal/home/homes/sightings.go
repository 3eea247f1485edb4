package homes

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/handover"
	"github.com/coordinatord/coordinatord/internal/home/transit"
)

// maxQueried bounds the groups of one query.
const maxQueried = 256

type memberQuery struct {
	group string
	seen  chan notedMembers // with a buffer
}

// notedMembers is the gateways' response to a query that began at a time.
type notedMembers struct {
	at   time.Time
	list []transit.Member
}

func (n notedMembers) sightings() map[string]handover.Sighting {
	seen := make(map[string]handover.Sighting)
	for _, m := range n.list {
		s := handover.Sighting{At: n.at.Add(-m.Age), Released: m.Released, Session: m.Session}
		if m.Noted > 0 {
			s.Since = n.at.Add(-m.Noted)
		}
		seen[m.ID] = s
	}
	delete(seen, transit.Committers)
	return seen
}

func (d *Driver) querySightings(ctx context.Context, group string) (map[string]handover.Sighting, error) {
	members, err := d.queryMembers(ctx, group)
	return members.sightings(), err
}

// orderFirst makes slow members revoke before a hand-over. It returns once the gateways that respond have the order.
func (d *Driver) orderFirst(ctx context.Context, group string, record home.Record, members []string) {
	if len(members) == 0 {
		return
	}
	o := transit.Order{Group: group, Members: members, Lease: handover.SlowLease, Kafka: record.Phase.AtKafka()}
	d.loop.ReadImage(func(st *image.State) {
		if im := st.Group(group); !o.Kafka && im != nil && im.Phase == image.PhaseStable {
			o.Protocol, o.Generation = im.Protocol, im.Generation
		}
	})
	d.cfg.Order(ctx, o)
}

func (d *Driver) queryMembers(ctx context.Context, group string) (notedMembers, error) {
	req := memberQuery{group, make(chan notedMembers, 1)}
	select {
	case d.queries <- req:
	case <-ctx.Done():
	}
	select {
	case seen := <-req.seen:
		return seen, nil
	case <-ctx.Done():
		return notedMembers{}, ctx.Err()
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
		req.seen <- notedMembers{began, members[req.group]}
	}
}
