package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/view/registry"
	"github.com/coordinatord/coordinatord/raftstore"
)

const (
	idleTimeout    = time.Minute            // the longest pause between two requests of a connection
	requestTimeout = 10 * time.Second       // for handling one request
	retryPause     = 100 * time.Millisecond // between tries to find the leader
)

// Server serves the requests of one node.
type Server struct {
	NodeID uint64
	Dial   Dial
	Logger *zap.Logger

	// Self returns the node's report about itself.
	Self func() nodes.Report
	// Data reports whether a node has announced --role data. May be nil.
	Data func(id uint64) bool
	// Register commits an announcement, on the leader. An error that wraps [cluster.ErrRefused] is final.
	Register func(ctx context.Context, n nodes.Node) error
	// Views changes the views, on the leader.
	Views func(ctx context.Context, c registry.Change) error
	// SetLanes updates the lane switch of a group, on the leader. An error that wraps one of package laneconfig is final.
	SetLanes func(ctx context.Context, group string, update lane.Update) error
	// StoreKey changes a parked key, on the leader. A [laneconfig.KeyError] is final.
	StoreKey func(ctx context.Context, group, user string, c laneconfig.KeyChange) error
	// Passed reports, on the leader, whether the log start has passed every lane of a client's group. The deletion has one cursor.
	Passed func(d *cache.Deletion) (bool, error)
	// Search returns the next records that the node knows without a read, in the order of all cursors and then of the offsets.
	Search func(searches []fetch.Search, offsets []ViewOffset) []fetch.NextRecord
	// Summaries merges, on the leader, summaries of the logs behind views into the replicated ones.
	Summaries cache.Replicate
	// Readers returns how clients fetch at the node, in the order of the queries. May be nil.
	Readers func([]readers.Query) []readers.Report
	// Inquire answers questions about single members. May be nil.
	Inquire func(*readers.Inquiry) *readers.Reply
	// Transit returns the members of a group that use the node's gateway. May be nil.
	Transit func(group string) []transit.Member
	// Refusals returns the batches that the node's fetch cache has refused. May be nil.
	Refusals func() []cache.Refusal
	// Addresses returns the node's ports in JSON, for the operator's commands. May be nil.
	Addresses func() []byte
	// Survey responds to a survey of lanes, by the end of ctx. May be nil.
	Survey func(ctx context.Context, s *Survey) Surveyed
	// Scaler serves the requests about scaled applications.
	Scaler Scaler

	founding atomic.Pointer[raftstore.Standing]
	store    atomic.Pointer[raftstore.Store]
}

// Founding sets the bootstrap status that the node reports until its store is open.
func (s *Server) Founding(st raftstore.Standing) { s.founding.Store(&st) }

// Open sets the store, once it is open.
func (s *Server) Open(store *raftstore.Store) { s.store.Store(store) }

// Serve serves the requests of one connection until it ends; it is a handler of peer.Port.
func (s *Server) Serve(c *peer.Conn) {
	defer func() { _ = c.Close() }()
	for {
		_ = c.SetDeadline(time.Now().Add(idleTimeout))
		var req request
		if err := readFrame(c, &req); err != nil {
			if errors.Is(err, errFrame) {
				s.Logger.Warn("closing an admin connection after a malformed request", zap.Stringer("from", c.RemoteAddr()), zap.Error(err))
			}
			return
		}
		_ = c.SetDeadline(time.Now().Add(requestTimeout + idleTimeout))
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		resp := s.refuseUnnamed(c, &req)
		if resp == nil {
			resp = s.handle(ctx, &req)
		}
		cancel()
		if err := writeFrame(c, resp); err != nil {
			return
		}
	}
}

// refuseUnnamed refuses a caller whose certificate names no member, and returns nil otherwise. An empty node still reports its bootstrap
// status: a cluster requests it before the node can know the members.
func (s *Server) refuseUnnamed(c *peer.Conn, req *request) *response {
	if !c.Unnamed() {
		return nil
	}
	if store := s.store.Load(); store != nil && req.Op == opStanding && store.Standing().Empty {
		return nil
	}
	return &response{Code: codeStarting, Error: fmt.Sprintf("node %d does not know the members of the cluster yet, and the certificate names no configured peer", s.NodeID)}
}

// handle serves one request.
func (s *Server) handle(ctx context.Context, req *request) *response {
	if req.Op == opNode {
		self := s.Self()
		return &response{Report: &self}
	}
	if req.Op == opAddresses && s.Addresses != nil {
		return &response{Addresses: s.Addresses()}
	}
	if req.Op == opRefusals && s.Refusals != nil {
		return &response{Refusals: s.Refusals()}
	}
	if req.Op == opSurvey && s.Survey != nil {
		return s.survey(ctx, req)
	}
	if req.Op == opReaders && s.Readers != nil {
		return &response{Readers: s.Readers(req.Readers)}
	}
	if req.Op == opInquiry && s.Inquire != nil && req.Inquiry != nil {
		return &response{Reply: s.Inquire(req.Inquiry)}
	}
	if req.Op == opTransit && s.Transit != nil {
		return s.transit(req.Groups)
	}
	if req.Op == opSearch {
		return &response{Next: s.Search(req.Searches, req.ViewOffsets)}
	}
	store := s.store.Load()
	if store == nil {
		if st := s.founding.Load(); st != nil && req.Op == opStanding {
			return &response{Standing: st}
		}
		return &response{Code: codeStarting, Error: fmt.Sprintf("node %d has not opened its log yet", s.NodeID)}
	}
	switch req.Op {
	case opStanding:
		st := store.Standing()
		return &response{Standing: &st}
	case opScaleSeal, opScaleStarts:
		return s.serveScale(ctx, req.Op, req.Scale)
	case opSnapshot:
		return outcome(store.TakeSnapshot(ctx))
	case opMembers, opAdd, opPromote, opRemove, opTransfer:
		ctx, cancel := req.bound(ctx)
		defer cancel()
		if req.Op != opMembers && !req.Forwarded {
			s.Logger.Info("an operator's request", zap.String("op", req.Op), zap.Uint64("node", req.ID), zap.String("address", req.Addr))
		}
		return s.toLeader(ctx, store, req)
	case opAnnounce:
		if req.Node == nil {
			return &response{Code: codeRefused, Error: "an announcement without a node"}
		}
		return s.toLeader(ctx, store, req)
	case opKeyChange, opSummaries, opLaneSwitch, opLanesPassed, opScale:
		return s.toLeader(ctx, store, req)
	case opViews:
		if req.Views == nil {
			return viewsOutcome(errFrame)
		}
		return s.toLeader(ctx, store, req)
	}
	return &response{Code: codeRefused, Error: fmt.Sprintf("node %d does not know the request %q", s.NodeID, req.Op)}
}

// Announce sends this node's announcement to the leader and waits for the commit, across elections. An error that wraps ErrRefused
// is final: the node must not serve.
func (s *Server) Announce(ctx context.Context, n nodes.Node) error {
	store := s.store.Load()
	if store == nil {
		return ErrStarting
	}
	return s.toLeader(ctx, store, &request{Op: opAnnounce, Node: &n}).err()
}

// toLeader runs a request on the leader, and retries across elections.
func (s *Server) toLeader(ctx context.Context, store *raftstore.Store, req *request) *response {
	for {
		r := s.tryLeader(ctx, store, req)
		if r.Code != codeNoLeader || req.Forwarded {
			return r
		}
		select {
		case <-ctx.Done():
			return r
		case <-time.After(retryPause):
		}
	}
}

func (s *Server) tryLeader(ctx context.Context, store *raftstore.Store, req *request) *response {
	leader, addrs := store.Leader()
	switch {
	case leader == s.NodeID:
		return s.serveAsLeader(ctx, store, req)
	case req.Forwarded:
		return &response{Code: codeNoLeader, Error: fmt.Sprintf("node %d does not lead any more", s.NodeID)}
	case leader == 0 || len(addrs) == 0:
		return &response{Code: codeNoLeader, Error: fmt.Sprintf("node %d knows no leader: no majority of the voters answers, or it is no member", s.NodeID)}
	}
	forwarded := *req
	forwarded.Forwarded = true
	r, err := (&Client{Dial: s.Dial, Addr: addrs[0], others: addrs[1:], ID: leader}).roundTrip(ctx, &forwarded)
	if err != nil {
		reason := strings.ReplaceAll(err.Error(), "\n", "; ")
		return &response{Code: codeNoLeader, Error: fmt.Sprintf("the leader, node %d, cannot be reached: %s", leader, reason)}
	}
	return r
}

// serveAsLeader runs a request on this node, the leader.
func (s *Server) serveAsLeader(ctx context.Context, store *raftstore.Store, req *request) *response {
	switch req.Op {
	case opAnnounce:
		return outcome(s.Register(ctx, *req.Node))
	case opViews:
		return viewsOutcome(s.Views(ctx, *req.Views))
	case opSummaries:
		return outcome(s.mergeSummaries(ctx, req.Summaries))
	case opLaneSwitch:
		return s.switchLanes(ctx, req.LaneSwitch)
	case opLanesPassed:
		return s.lanesPassed(ctx, store, req.Deletion)
	case opScale:
		return s.serveScale(ctx, req.Op, req.Scale)
	case opKeyChange:
		return s.changeKey(ctx, req.KeyChange)
	case opMembers:
		return &response{Members: s.members(ctx, store)}
	case opAdd:
		if err := s.checkNewcomer(ctx, store, req); err != nil {
			return &response{Code: codeRefused, Error: err.Error()}
		}
		return outcome(store.AddLearner(ctx, req.ID, req.Addr))
	case opPromote:
		if err := s.checkPromotion(ctx, store, req.ID); err != nil {
			return &response{Code: codeRefused, Error: err.Error()}
		}
		return outcome(store.Promote(ctx, req.ID))
	case opTransfer:
		return outcome(store.Transfer(ctx, req.ID))
	}
	if req.ID == s.NodeID {
		// The next leader removes this one.
		if err := store.Transfer(ctx, 0); err != nil {
			return outcome(fmt.Errorf("node %d leads, and cannot transfer leadership: %w", s.NodeID, err))
		}
		return &response{Code: codeNoLeader, Error: fmt.Sprintf("node %d has handed leadership over", s.NodeID)}
	}
	return outcome(store.Remove(ctx, req.ID))
}

// checkNewcomer makes sure that the right node responds at the address, with an empty directory. Adding it would overwrite its state.
func (s *Server) checkNewcomer(ctx context.Context, store *raftstore.Store, req *request) error {
	for _, m := range store.Members() {
		if m.ID == req.ID {
			return nil // refused by the store, which says why
		}
	}
	st, err := (&Client{Dial: s.Dial, Addr: req.Addr, ID: req.ID}).Standing(ctx)
	if err != nil {
		return fmt.Errorf("node %d is not added: %w", req.ID, err)
	}
	if !st.Empty && !st.Voteless {
		return fmt.Errorf("node %d is not added: its data directory holds the state of a cluster (members %s); start it with an empty one and --join", req.ID, st.Members)
	}
	return nil
}

func (s *Server) isData(id uint64) bool { return s.Data != nil && s.Data(id) }

// checkPromotion refuses a data daemon, and a node that withholds its vote. The store refuses the other cases.
func (s *Server) checkPromotion(ctx context.Context, store *raftstore.Store, id uint64) error {
	if s.isData(id) {
		return fmt.Errorf("node %d is a data daemon: restart it without --role data to give it a vote", id)
	}
	for _, m := range store.Members() {
		if m.ID != id || m.Voter && !m.Alive {
			continue
		}
		st, err := ClientOf(s.Dial, store, id).Standing(ctx)
		switch {
		case err != nil && !m.Voter:
			return fmt.Errorf("node %d is not promoted: %w", id, err)
		case st.Voteless && m.Voter:
			return fmt.Errorf("node %d is a voter without a vote, because it lost its data directory: remove it, add it again, then promote it", id)
		case st.Voteless:
			return fmt.Errorf("node %d is not promoted: it has not yet received the configuration that makes it a learner; try again later", id)
		}
	}
	return nil
}

// standingTimeout bounds the wait for the members' bootstrap status.
const standingTimeout = time.Second

func (s *Server) members(ctx context.Context, store *raftstore.Store) *Members {
	st := store.Status()
	m := &Members{Leader: st.LeaderID, Term: st.Term, Last: st.LastIndex}
	for _, n := range store.Members() {
		silent := int64(-1)
		if n.Silent >= 0 {
			silent = n.Silent.Milliseconds()
		}
		m.Nodes = append(m.Nodes, Member{ID: n.ID, Raft: n.Addr, Voter: n.Voter, Alive: n.Alive, SilentMs: silent, LastIndex: n.LastIndex, Data: s.isData(n.ID)})
	}
	ctx, cancel := context.WithTimeout(ctx, standingTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for i := range m.Nodes {
		n := &m.Nodes[i]
		if n.ID == s.NodeID || !n.Alive {
			continue
		}
		wg.Go(func() {
			if st, err := ClientOf(s.Dial, store, n.ID).Standing(ctx); err == nil {
				n.Voteless = st.Voteless
			}
		})
	}
	wg.Wait()
	return m
}

// outcome turns an error of the store into a response.
func outcome(err error) *response {
	if err == nil {
		return &response{}
	}
	text := raftstore.Sentence(err).Error()
	switch {
	case errors.Is(err, raftstore.ErrRefused), errors.Is(err, cluster.ErrRefused):
		return &response{Code: codeRefused, Error: text}
	case errors.Is(err, raftstore.ErrNotLeader):
		return &response{Code: codeNoLeader, Error: text}
	}
	return &response{Code: codeFailed, Error: text}
}
