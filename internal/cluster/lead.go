package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/raftstore"
)

// How long a node may be silent before another one is advertised in its place, in heartbeat timeouts. A busy machine alone must not make
// addresses move. A new leader waits less for a node that has never responded to it: the election has taken time already.
const (
	goneAfter          = 4
	newLeaderGoneAfter = 2
)

// changeTimeout bounds how long the leader waits for one change of its own.
const changeTimeout = 5 * time.Second

// run keeps the image up to date while this node leads. It polls, because a node's silence is no event.
func (r *Registry) run() {
	ticker := time.NewTicker(max(r.cfg.HeartbeatTimeout/4, 10*time.Millisecond))
	defer ticker.Stop()
	failed := false
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-r.kick:
		case <-ticker.C:
		}
		if !r.image.Leads() {
			continue
		}
		ctx, cancel := context.WithTimeout(r.ctx, changeTimeout)
		err := r.change(ctx, func(im *nodes.Image) (*nodes.Image, error) { return r.plan(im), nil })
		cancel()
		if err != nil && !failed && r.ctx.Err() == nil && !errors.Is(err, raftstore.ErrNotLeader) {
			r.cfg.Logger.Warn("cannot update the advertised addresses", zap.Error(err))
		}
		failed = err != nil
	}
}

// plan returns the next image, by the members' current liveness.
func (r *Registry) plan(im *nodes.Image) *nodes.Image {
	seen := (*r.store.Load()).Members()
	members := r.presence(seen, time.Now())
	r.findDead(im, members)
	for i, m := range members {
		if n, ok := im.Node(m.ID); ok && !n.Gone && m.Presence == nodes.Gone {
			silent := zap.Skip()
			if d := seen[i].Silent; d >= 0 {
				silent = zap.Duration("silent", d)
			}
			r.cfg.Logger.Info("another daemon does not answer", zap.Uint64("node", m.ID), silent)
		}
	}
	return r.expireTrails(im.Plan(members, r.cfg.Brokers(), r.cfg.Racks(im)), time.Now())
}

// startTime is how long after its own start a node ignores closed ports: the other daemons may still be starting.
const startTime = 10 * time.Second

// findDead marks silent nodes whose port refuses connections as gone, without waiting for the timeout.
func (r *Registry) findDead(im *nodes.Image, members []nodes.Member) {
	if time.Since(r.createdAt) < startTime {
		return
	}
	for i := range members {
		m := &members[i]
		if n, ok := im.Node(m.ID); ok && !n.Gone && m.Presence == nodes.Unsure && (*r.store.Load()).Refuses(m.ID) {
			m.Presence = nodes.Gone
			r.mu.Lock()
			delete(r.since, m.ID)
			r.mu.Unlock()
		}
	}
}

// clientMetadataAge is how long clients may use an advertised address: by default they refresh their metadata every 5 min.
const clientMetadataAge = 6 * time.Minute

// formerAddress is a node that was advertised for a broker id.
type formerAddress struct {
	broker int32
	node   uint64
}

// expireTrails drops the former addresses that no client has cached any more. A new leader restarts the timers.
func (r *Registry) expireTrails(im *nodes.Image, now time.Time) *nodes.Image {
	r.mu.Lock()
	defer r.mu.Unlock()
	left := make(map[formerAddress]time.Time)
	for _, p := range im.Placement {
		for _, n := range p.Trail {
			t := formerAddress{p.Broker, n}
			since, ok := r.replacedAt[t]
			if !ok {
				since = now
			}
			if now.Sub(since) >= clientMetadataAge {
				im = im.Forget(p.Broker, n)
				continue
			}
			left[t] = since
		}
	}
	r.replacedAt = left
	return im
}

// presence classifies each member by its silence.
func (r *Registry) presence(members []raftstore.Member, now time.Time) []nodes.Member {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make([]nodes.Member, len(members))
	for i, m := range members {
		out[i].ID = m.ID
		switch {
		case m.Silent < 0 && now.Sub(r.leadingSince) < newLeaderGoneAfter*r.cfg.HeartbeatTimeout,
			m.Silent >= r.cfg.HeartbeatTimeout/2 && m.Silent < goneAfter*r.cfg.HeartbeatTimeout:
			continue
		case m.Silent < 0, m.Silent >= goneAfter*r.cfg.HeartbeatTimeout:
			out[i].Presence = nodes.Gone
			delete(r.since, m.ID)
			continue
		}
		since, ok := r.since[m.ID]
		if !ok {
			since = now
			r.since[m.ID] = since
		}
		out[i].Presence = nodes.Back
		if now.Sub(since) >= r.cfg.ReturnDelay {
			out[i].Presence = nodes.Stable
		}
	}
	return out
}

// Announce commits a daemon's announcement, on the leader. An error that wraps ErrRefused is final.
func (r *Registry) Announce(ctx context.Context, n nodes.Node) error {
	if err := n.Validate(); err != nil {
		return fmt.Errorf("%w: the announcement of node %d is invalid: %w", ErrRefused, n.ID, err)
	}
	return r.change(ctx, func(im *nodes.Image) (*nodes.Image, error) {
		members := (*r.store.Load()).Members()
		if !contains(members, n.ID) {
			return nil, fmt.Errorf("cannot register node %d: %w", n.ID, errNoMember)
		}
		registeredNode, _ := im.Node(n.ID)
		running := registeredNode.ID == n.ID && registeredNode.Run == n.Run
		if running && registeredNode.Draining {
			return im, nil // a late announcement from before the node began to stop
		}
		if !n.Draining {
			if err := r.checkSettings(ctx, im, members, &n); err != nil {
				return nil, err
			}
		}
		if !n.Draining && !running {
			r.mu.Lock()
			delete(r.since, n.ID) // the node has restarted, however briefly it was down
			r.mu.Unlock()
		}
		next := im.With(n)
		return next.Plan(r.presence(members, time.Now()), r.cfg.Brokers(), r.cfg.Racks(next)), nil
	})
}

func contains(members []raftstore.Member, id uint64) bool {
	return slices.ContainsFunc(members, func(m raftstore.Member) bool { return m.ID == id })
}

// fetchTimeout bounds the wait for a silent daemon, which holds up all other changes.
const fetchTimeout = time.Second

func (r *Registry) fetchAnnouncement(ctx context.Context, m raftstore.Member) (nodes.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	return r.cfg.Announcement(ctx, m)
}

// checkSettings refuses a node whose group settings differ from a running node's.
func (r *Registry) checkSettings(ctx context.Context, im *nodes.Image, members []raftstore.Member, n *nodes.Node) error {
	for _, m := range members {
		registeredNode, ok := im.Node(m.ID)
		if !ok || m.ID == n.ID || !m.Alive || nodes.Differences(n, &registeredNode) == "" {
			continue
		}
		// The other node may have restarted with new settings. Its own announcement is compared later.
		now, err := r.fetchAnnouncement(ctx, m)
		if err != nil {
			return fmt.Errorf("cannot fetch the current settings of node %d: %w", m.ID, err)
		}
		if now.Run != registeredNode.Run {
			continue
		}
		return fmt.Errorf("%w: the group settings must be the same on all daemons: %s; to change a setting, stop all daemons and start them anew",
			ErrRefused, nodes.Differences(n, &registeredNode))
	}
	return nil
}
