package raftstore

import (
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coordinatord/coordinatord/internal/plant"
)

const (
	transportPool    = 3
	transportTimeout = 5 * time.Second
)

// errVoteless is the response of a node without a vote to a vote request.
var errVoteless = errors.New("raftstore: this node has no vote, because it may have lost entries that it acknowledged")

// newTransport returns an unconnected in-memory transport for a single voter, and the network transport otherwise.
func (s *Store) newTransport() (raft.Transport, io.Closer) {
	if s.cfg.singleVoter() {
		_, t := raft.NewInmemTransport(raft.ServerAddress(s.cfg.advertised()))
		return t, t
	}
	s.layer = newWatchedLayer(s.cfg.StreamLayer)
	t := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		ServerAddressProvider: addresses{s}, Logger: newHCLog(s.cfg.Logger, false), Stream: s.layer,
		MaxPool: transportPool, Timeout: transportTimeout,
	})
	s.clusterTransport = &clusterTransport{
		NetworkTransport: t, log: s.overlapped, others: map[uint64]progress{}, confirmed: s.confirmer.confirmed,
		consumer: make(chan raft.RPC), stop: make(chan struct{}),
	}
	s.clusterTransport.heartbeats = heartbeats{
		raft: &s.running, header: raft.RPCHeader{
			ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(serverID(s.cfg.NodeID)), Addr: []byte(s.cfg.advertised()),
		},
		consumer: s.clusterTransport.consumer, contact: make(chan raft.RPC, 1), stop: s.clusterTransport.stop,
	}
	s.clusterTransport.voteless.Store(s.dir.id.Voteless && !plant.WipedVotes)
	return s.clusterTransport, s.clusterTransport
}

// advertised is this node's address as the others know it.
func (c *Config) advertised() string {
	for _, p := range c.Peers {
		if p.ID == c.NodeID {
			return p.Addr
		}
	}
	if c.StreamLayer != nil {
		return c.StreamLayer.Addr().String()
	}
	return singleVoterAddress(c.NodeID)
}

// addresses resolves a node id for Raft: first to its address in the Raft configuration, and then to that in --cluster, so that all nodes
// can move at once.
type addresses struct{ s *Store }

// ServerAddr implements raft.ServerAddressProvider.
func (a addresses) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	known := a.s.Addresses(nodeOf(id))
	if len(known) == 0 {
		return "", errors.New("raftstore: no address is known for node " + string(id))
	}
	return raft.ServerAddress(string(id) + "@" + strings.Join(known, ",")), nil
}

// Addresses returns the known addresses of a node, the best first.
func (s *Store) Addresses(id uint64) (known []string) {
	if id == s.cfg.NodeID {
		return []string{s.cfg.advertised()}
	}
	for _, server := range s.configuration().Servers {
		if nodeOf(server.ID) == id && string(server.Address) != singleVoterAddress(id) {
			known = append(known, string(server.Address))
		}
	}
	for _, p := range s.cfg.Peers {
		if p.ID == id && (len(known) == 0 || known[0] != p.Addr) {
			known = append(known, p.Addr)
		}
	}
	return known
}

// configuration returns the members as the newest entry of the log has them, committed or not.
func (s *Store) configuration() raft.Configuration {
	r := s.running.Load()
	if r == nil {
		return s.cfg.voters()
	}
	return r.GetConfiguration().Configuration()
}

// progress is the leader's record of one follower.
type progress struct {
	contactAt time.Time // when the newest response arrived
	lastIndex uint64    // the last entry in its log then
	matched   uint64    // its match index
	failedAt  time.Time // when a request to it last failed
}

// clusterTransport records the followers' progress, and keeps a node without a vote out of elections.
type clusterTransport struct {
	*raft.NetworkTransport
	log        *overlappedLog
	heartbeats heartbeats
	voteless   atomic.Bool
	withheld   atomic.Uint64 // requests for a vote that were refused because this node has none
	consumer   chan raft.RPC // requests for Raft's main loop
	stop       chan struct{}
	passing    sync.WaitGroup
	once       sync.Once

	transferTerm atomic.Uint64             // newest term in which this node stood for election because of a leadership transfer
	stood        atomic.Pointer[time.Time] // when this node last requested a vote
	preVoteRetry atomic.Int64              // while the leader is known to be dead: the time.Duration after which a refused pre-vote is repeated

	confirmed func(id uint64, sent time.Time, term uint64) // called when a node has acknowledged a request of this leader

	mu     sync.Mutex
	term   uint64              // the newest term in which this node has led
	others map[uint64]progress // the followers' progress in that term
}

// Consumer implements raft.Transport.
func (t *clusterTransport) Consumer() <-chan raft.RPC { return t.consumer }

// SetHeartbeatHandler implements raft.Transport. Raft's own handler is not taken: see [heartbeats].
func (t *clusterTransport) SetHeartbeatHandler(func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(t.heartbeats.handle)
}

// pass forwards requests from the network to Raft, once that runs. A voteless node refuses those about elections.
func (t *clusterTransport) pass() {
	in := t.NetworkTransport.Consumer()
	for {
		var rpc raft.RPC
		select {
		case rpc = <-in:
		case rpc = <-t.heartbeats.contact:
		case <-t.stop:
			return
		}
		if t.voteless.Load() && isElectionRequest(rpc.Command) {
			t.withheld.Add(1)
			rpc.Respond(nil, errVoteless)
			continue
		}
		switch req := rpc.Command.(type) {
		case *raft.InstallSnapshotRequest:
			t.installSnapshot(rpc, req)
			continue
		case *raft.AppendEntriesRequest:
			t.skipCompacted(req)
		}
		select {
		case t.consumer <- rpc:
		case <-t.stop:
			return
		}
	}
}

// isElectionRequest reports whether a request asks this node to vote or to stand for election.
func isElectionRequest(command any) bool {
	switch command.(type) {
	case *raft.RequestVoteRequest, *raft.RequestPreVoteRequest, *raft.TimeoutNowRequest:
		return true
	}
	return false
}

// Close implements raft.WithClose.
func (t *clusterTransport) Close() error {
	err := t.NetworkTransport.Close()
	t.once.Do(func() {
		close(t.stop)
		t.passing.Wait()
	})
	return err
}

// AppendEntries implements raft.Transport. Heartbeats come this way, so that the progress is at most one of them old.
func (t *clusterTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	sent := time.Now()
	t.mu.Lock()
	if args.Term > t.term { // This node leads in a new term: earlier responses do not count.
		t.term = args.Term
		clear(t.others)
	}
	t.mu.Unlock()
	t.log.limitCommit(args)
	err := t.NetworkTransport.AppendEntries(id, target, args, resp)
	if err != nil {
		t.note(id, args.Term, func(p *progress) { p.failedAt = time.Now() })
		return err
	}
	t.note(id, args.Term, func(p *progress) {
		p.contactAt, p.lastIndex = time.Now(), resp.LastLog
		p.match(args, resp)
	})
	if resp.Success && resp.Term == args.Term {
		t.confirmed(nodeOf(id), sent, args.Term)
	}
	return nil
}

// note updates a node's progress, unless the request belongs to an earlier term.
func (t *clusterTransport) note(id raft.ServerID, term uint64, change func(p *progress)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if term == t.term {
		p := t.others[nodeOf(id)]
		change(&p)
		t.others[nodeOf(id)] = p
	}
}

// match advances the match index. A heartbeat has neither entries nor a previous index, so it leaves the index unchanged.
func (p *progress) match(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) {
	if resp.Success && resp.Term == args.Term {
		p.matched = max(p.matched, args.PrevLogEntry+uint64(len(args.Entries)))
	}
}

// AppendEntriesPipeline implements raft.Transport.
func (t *clusterTransport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	return newPipeline(limitedPipeline{p, t.log}, func(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) {
		t.note(id, args.Term, func(p *progress) { p.match(args, resp) })
	}), nil
}

// RequestVote implements raft.Transport.
func (t *clusterTransport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if t.voteless.Load() {
		return errVoteless
	}
	now := time.Now()
	t.stood.Store(&now)
	if args.LeadershipTransfer {
		t.transferTerm.Store(args.Term)
	}
	return t.NetworkTransport.RequestVote(id, target, args, resp)
}

// RequestPreVote implements raft.WithPreVote.
func (t *clusterTransport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if t.voteless.Load() {
		return errVoteless
	}
	err := t.NetworkTransport.RequestPreVote(id, target, args, resp)
	round := time.Duration(t.preVoteRetry.Load())
	if err != nil || resp.Granted || resp.Term > args.Term || round == 0 {
		return err
	}
	// The first survivor to stand is refused, because the others still have a leader. If their logs are shorter, they are refused
	// in their turn, and Raft would wait for an election timeout.
	if time.Sleep(round); t.preVoteRetry.Load() == 0 {
		return nil
	}
	return t.NetworkTransport.RequestPreVote(id, target, args, resp)
}

// progressOf returns a node's progress; ok is false until it has responded in this term.
func (t *clusterTransport) progressOf(id uint64) (p progress, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p, ok = t.others[id]
	return p, ok && !p.contactAt.IsZero()
}
