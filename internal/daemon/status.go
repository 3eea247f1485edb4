package daemon

import "fmt"

// Reasons returns why the daemon is not ready; none if it is ready.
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
	} else if done, _ := p.CaughtUp(); !done {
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
