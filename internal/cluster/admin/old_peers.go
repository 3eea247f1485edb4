package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/cluster/version"
)

// This file keeps daemons below [version.Minimum] apart from this one. Such a daemon would exit at the first record that it does not
// know, and as the leader it would disregard state that it does not know.
//
// The only proof of age is what a running daemon says about itself. The handshake is none, since v0.5.0 and all earlier releases send the
// same. Nor are the announcements in the log: after a stop of the whole cluster they are all old.
//
//  1. Before a daemon opens its data directory, it asks the daemons that its settings name. If one is too old and has a leader, the
//     cluster still runs with such daemons. This one exits, and the directory is as the old release has left it. If
//     another daemon already runs this release, it does not wait for that answer.
//  2. No Raft connection with an old daemon is used, whichever side has dialled. So neither votes for the other, or gets its records.
//     An old daemon that returns to an upgraded cluster finds no leader, and therefore keeps no other from starting.
//  3. An old daemon is not added to the cluster.

const (
	// reportTimeout bounds the wait for a daemon's report. One that is silent delays a start, or its own connection, by that much.
	reportTimeout = time.Second
	// oldLeaderTimeout is how long an old daemon may take to name its leader. It outlasts the election after this node's stop.
	oldLeaderTimeout = 5 * time.Second
	// refusalShown is how long a refusal is reported. Raft dials a running daemon more often.
	refusalShown = 10 * time.Second
)

// TooOld returns the refusal of a daemon that has just reported n about itself, and nil if a daemon of this release works with it.
func TooOld(n *nodes.Node, release string) error {
	if n.Version() >= version.Minimum {
		return nil
	}
	return &peer.RefusedError{Status: peer.StatusVersion, Node: n.ID, Reason: fmt.Sprintf(
		"node %d runs release %.60s, and release %.60s works only with v0.5.0 or later: "+
			"roll all daemons to v0.5.0 first, or stop all older daemons and start them with release %.60[3]s", n.ID, n.Release, release)}
}

// RefuseOldCluster returns an error if a daemon at one of the addresses is too old, and belongs to a cluster that has a leader.
func (s *Server) RefuseOldCluster(ctx context.Context, addrs []string) error {
	clients := make([]*Client, len(addrs))
	for i, addr := range addrs {
		clients[i] = &Client{Dial: s.Dial, Addr: addr}
	}
	type report struct {
		client *Client
		node   nodes.Node
		err    error
	}
	refusals := map[*Client]error{}
	for _, r := range AtAll(clients, func(c *Client) report {
		n, err := c.announcement(ctx)
		return report{c, n, err}
	})() {
		switch {
		case r.err != nil: // its Raft connections are screened once it responds
		case r.node.Version() >= version.Current:
			return nil // it has passed this check, so the upgrade is under way
		case r.node.Version() < version.Minimum:
			refusals[r.client] = TooOld(&r.node, s.Release)
		}
	}
	clients = slices.DeleteFunc(clients, func(c *Client) bool { return refusals[c] == nil })
	return cmp.Or(AtAll(clients, func(c *Client) error {
		s.Logger.Warn("asking a daemon of an old release whether its cluster still runs", zap.Error(refusals[c]))
		if c.hasLeader(ctx) {
			return refusals[c]
		}
		return nil
	})()...)
}

func (c *Client) announcement(ctx context.Context) (nodes.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	report, err := c.Node(ctx)
	return report.Node, err
}

func (c *Client) hasLeader(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, oldLeaderTimeout)
	defer cancel()
	_, err := c.Members(ctx)
	return err == nil
}

// Screen asks the daemon at one of the addresses for its release. It returns a [*peer.RefusedError] if that is too old, and another
// error if the daemon has not said.
func (s *Server) Screen(ctx context.Context, id uint64, addrs []string) error {
	n, err := clientAt(s.Dial, id, addrs).announcement(ctx)
	if err != nil {
		return fmt.Errorf("cannot ask node %d for its release: %w", id, err)
	}
	refusal := TooOld(&n, s.Release)
	if refusal != nil && s.refusals.note(id, refusal.Error()) {
		s.Logger.Error("a daemon of an old release is refused", zap.Uint64("node", id), zap.Error(refusal))
	}
	return refusal
}

// Refusal returns why this node has lately refused another one; empty if it has not.
func (s *Server) Refusal(id uint64) string {
	s.refusals.mu.Lock()
	defer s.refusals.mu.Unlock()
	if r := s.refusals.byNode[id]; !r.expired() {
		return r.reason
	}
	return ""
}

// refusals has the latest refusal of each old daemon. The zero value is ready.
type refusals struct {
	mu     sync.Mutex
	byNode map[uint64]refusal
}

type refusal struct {
	reason string
	at     time.Time
}

func (r refusal) expired() bool { return time.Since(r.at) >= refusalShown }

// note stores a refusal, and reports whether it is news.
func (all *refusals) note(id uint64, reason string) (news bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	maps.DeleteFunc(all.byNode, func(_ uint64, r refusal) bool { return r.expired() })
	news = all.byNode[id].reason != reason
	if all.byNode == nil {
		all.byNode = make(map[uint64]refusal)
	}
	all.byNode[id] = refusal{reason, time.Now()}
	return news
}
