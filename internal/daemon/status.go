package daemon

import (
	"fmt"
	"net"
	"strconv"

	"github.com/coordinatord/coordinatord/internal/httpapi"
)

// Cluster implements httpapi.Source.
func (p *process) Cluster() httpapi.Cluster {
	c := httpapi.Cluster{NodeID: p.cfg.NodeID}
	store := p.store.Load()
	if store != nil {
		s := store.Status()
		c.LeaderID, c.Term = s.LeaderID, s.Term
	}
	if store == nil || !p.cfg.clustered() {
		// A single node binds no Raft listener; the address is the one it would have.
		c.Nodes = []httpapi.Node{{ID: p.cfg.NodeID, Raft: p.cfg.RaftListen, Bootstrap: p.bootstrap(), Voter: true, Rack: p.cfg.Rack}}
		return c
	}
	im, _ := p.nodes.Image()
	for _, m := range store.Members() {
		n := httpapi.Node{ID: m.ID, Raft: m.Addr, Voter: m.Voter}
		if report, ok := im.Node(m.ID); ok {
			n.Bootstrap = net.JoinHostPort(report.Host, strconv.Itoa(int(report.Bootstrap)))
			n.Brokers, n.Draining = im.Brokers(m.ID), report.Draining
			n.Data, n.Rack = report.Data(), report.Rack()
		}
		if m.ID == p.cfg.NodeID {
			n.Bootstrap = p.bootstrap()
		}
		c.Nodes = append(c.Nodes, n)
	}
	return c
}

// Kafka implements httpapi.Source.
func (p *process) Kafka() httpapi.Kafka {
	directory := p.sharedDirectory.Load()
	if directory == nil {
		return httpapi.Kafka{}
	}
	table, err := directory.Table(), directory.Err()
	k := httpapi.Kafka{ClusterID: table.ClusterID(), Reachable: err == nil && (len(table.IDs()) > 0 || table.Lacking() != ""), Brokers: table.IDs(), Problem: table.Lacking()}
	if err != nil {
		k.Error = err.Error()
	} else if unusable := directory.Unusable(); unusable != nil {
		k.Problem = unusable.Error()
	}
	return k
}

// Reasons implements httpapi.Source.
func (p *process) Reasons() []string {
	p.mu.Lock()
	phase := p.phase
	p.mu.Unlock()
	if phase == waitingForKafka {
		if directory := p.sharedDirectory.Load(); directory != nil && directory.Err() != nil {
			phase += ": " + directory.Err().Error()
		}
	}
	if phase != "" {
		return []string{phase}
	}
	var reasons []string
	if err := p.directory.Unusable(); err != nil {
		reasons = append(reasons, "clients can neither produce nor consume: "+err.Error())
	}
	if reason := p.cutOffFromKafka(); reason != "" {
		reasons = append(reasons, reason)
	}
	if reason := p.leaderless(); reason != "" {
		reasons = append(reasons, reason)
	} else if done, _ := p.caughtUp(); !done {
		reasons = append(reasons, "the replica has not caught up with the leader since the start")
	}
	return reasons
}

// leaderless returns the reason for not being ready if no leader is known, and else "".
func (p *process) leaderless() string {
	if p.leads.Load() {
		return ""
	}
	state := "unknown"
	if store := p.store.Load(); store != nil {
		s := store.Status()
		if s.LeaderID != 0 && s.LeaderID != p.cfg.NodeID {
			return ""
		}
		state = s.State
	}
	return fmt.Sprintf("no leader is known (Raft says %s): group requests are refused", state)
}

// bootstrap returns the advertised address of the bootstrap listener.
func (p *process) bootstrap() string { return p.cfg.advertisedAddress(p.listenAddress()) }

// listenAddress returns the address at which the bootstrap listener is bound, or will be.
func (p *process) listenAddress() string {
	if server := p.server.Load(); server != nil {
		return server.Addr().String()
	}
	return p.cfg.Listen
}
