package report

import (
	"context"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// probeTimeout is how long another daemon may take to respond. It is below the time after which the web page gives up on this one.
const probeTimeout = 3 * time.Second

// Cluster implements httpapi.Source.
func (rep *Reporter) Cluster() httpapi.Cluster {
	c := httpapi.Cluster{NodeID: rep.node.ID(), Standalone: !rep.node.Clustered(), Commands: rep.cfg.Commands()}
	store := rep.node.Store()
	if store != nil {
		s := store.Status()
		c.LeaderID, c.Term = s.LeaderID, s.Term
	}
	if store == nil || c.Standalone {
		// A single node binds no Raft listener; the address is the one it would have.
		c.Nodes = []httpapi.Node{{ID: rep.node.ID(), Raft: rep.cfg.RaftListen, Bootstrap: rep.cfg.Bootstrap(), Voter: true, Rack: rep.cfg.Rack}}
		return c
	}
	im := rep.node.Announcements()
	for _, m := range store.Members() {
		n := httpapi.Node{ID: m.ID, Raft: m.Addr, Voter: m.Voter}
		if !m.Alive { // one that responds has been upgraded since
			n.Refused = rep.node.Refusal(m.ID)
		}
		if report, ok := im.Node(m.ID); ok {
			n.Bootstrap = net.JoinHostPort(report.Host, strconv.Itoa(int(report.Bootstrap)))
			n.Brokers, n.Draining = im.Brokers(m.ID), report.Draining
			n.Data, n.Rack = report.Data(), report.Rack()
			n.Down = report.Gone && c.LeaderID != 0 // without a leader, nobody keeps that up to date
		}
		if m.ID == rep.node.ID() {
			n.Bootstrap, n.Down = rep.cfg.Bootstrap(), false
		}
		c.Nodes = append(c.Nodes, n)
	}
	return c
}

// ProbeCluster implements httpapi.Source. It asks each daemon itself, because the answer matters most while there is no leader to ask.
func (rep *Reporter) ProbeCluster(ctx context.Context) httpapi.Cluster {
	if rep.node.Store() == nil { // the members are not known yet
		return rep.Cluster()
	}
	c := rep.Cluster()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var probes sync.WaitGroup
	for i := range c.Nodes {
		switch n := &c.Nodes[i]; {
		case n.ID == c.NodeID:
			n.Voteless = n.Voter && rep.node.Store().Status().Voteless
		case !n.Down:
			probes.Go(func() {
				standing, err := rep.node.ClientOf(n.ID).Standing(ctx)
				n.Down, n.Voteless = err != nil, n.Voter && standing.Voteless
			})
		}
	}
	probes.Wait()
	if len(c.Nodes) > 0 { // a daemon that waits to be added knows none
		c.Quorum = httpapi.QuorumOf(c.Nodes)
	}
	return c
}
