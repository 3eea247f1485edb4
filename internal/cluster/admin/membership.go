package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/raftstore"
)

var (
	opStanding  = Op[None, standingResponse]{Name: "standing", Place: EarlyReceiver}
	opNode      = Op[None, nodeResponse]{Name: "node", Place: EarlyReceiver}
	opAddresses = Op[None, addressesResponse]{Name: "addresses", Place: EarlyReceiver}
	opSnapshot  = Op[target, None]{Name: "snapshot"}
	opAnnounce  = Op[announcement, None]{Name: "announce", Place: Leader}
	opMembers   = Op[None, membersResponse]{Name: "members", Place: Leader, Bounded: true}
	opAdd       = memberChange("add")
	opPromote   = memberChange("promote")
	opRemove    = memberChange("remove")
	opTransfer  = memberChange("transfer")
)

func memberChange(name string) Op[target, None] {
	return Op[target, None]{Name: name, Place: Leader, Bounded: true, received: func(s *Server, t target) {
		s.Logger.Info("an operator's request", zap.String("op", name), zap.Uint64("node", t.ID), zap.String("address", t.Addr))
	}}
}

// target is the node that an operator's request is about.
type target struct {
	ID   uint64 `json:"id,omitempty"`
	Addr string `json:"addr,omitempty"`
}

type announcement struct {
	Node *nodes.Node `json:"node,omitempty"`
}

type standingResponse struct {
	Standing *raftstore.Standing `json:"standing,omitempty"`
}

type nodeResponse struct {
	Report *nodes.Report `json:"said,omitempty"`
}

type addressesResponse struct {
	Addresses json.RawMessage `json:"addresses,omitempty"`
}

type membersResponse struct {
	Members *Members `json:"members,omitempty"`
}

// Members is the cluster as its leader sees it.
type Members struct {
	Leader uint64   `json:"leader_id"`
	Term   uint64   `json:"term"`
	Last   uint64   `json:"last_index"` // the leader's
	Nodes  []Member `json:"nodes"`
}

// Member is one node.
type Member struct {
	ID        uint64 `json:"id"`
	Raft      string `json:"raft"` // host:port
	Voter     bool   `json:"voter"`
	Alive     bool   `json:"alive"`                // it has responded to the leader recently
	SilentMs  int64  `json:"silent_ms"`            // since its newest response to this leader; -1: there was none
	LastIndex uint64 `json:"last_index,omitempty"` // the last entry in its log then
	// Voteless is set for a node that withholds its vote after the loss of its data directory.
	Voteless bool `json:"voteless,omitempty"`
	// Data is set for a node that has announced --role data.
	Data bool `json:"data,omitempty"`
	// Refused says why the leader refuses a node that runs too old a release.
	Refused string `json:"refused,omitempty"`
}

func (s *Server) handleMembership() {
	opStanding.Handle(s, s.standing)
	opNode.Handle(s, func(context.Context, None) (nodeResponse, error) { return nodeResponse{new(s.Self())}, nil })
	opAddresses.Handle(s, func(context.Context, None) (addressesResponse, error) { return addressesResponse{s.Addresses()}, nil })
	opSnapshot.Handle(s, func(ctx context.Context, _ target) (None, error) { return None{}, s.store.Load().TakeSnapshot(ctx) })
	opAnnounce.Handle(s, s.register)
	opMembers.Handle(s, s.members)
	opAdd.Handle(s, s.add)
	opPromote.Handle(s, s.promote)
	opRemove.Handle(s, s.remove)
	opTransfer.Handle(s, func(ctx context.Context, t target) (None, error) { return None{}, s.store.Load().Transfer(ctx, t.ID) })
}

func (s *Server) standing(context.Context, None) (standingResponse, error) {
	if store := s.store.Load(); store != nil {
		return standingResponse{new(store.Standing())}, nil
	}
	if st := s.founding.Load(); st != nil {
		return standingResponse{st}, nil
	}
	return standingResponse{}, codedError{s.starting()}
}

// Announce sends this node's announcement to the leader and waits for the commit, across elections. An error that wraps ErrRefused
// is final: the node must not serve.
func (s *Server) Announce(ctx context.Context, n nodes.Node) error {
	_, err := opAnnounce.AtLeader(ctx, s, announcement{&n})
	return err
}

func (s *Server) register(ctx context.Context, a announcement) (None, error) {
	if a.Node == nil {
		return None{}, Refuse("an announcement without a node")
	}
	return None{}, s.Register(ctx, *a.Node)
}

func (s *Server) add(ctx context.Context, t target) (None, error) {
	if err := s.checkNewcomer(ctx, s.store.Load(), t); err != nil {
		return None{}, Refuse(err.Error())
	}
	return None{}, s.store.Load().AddLearner(ctx, t.ID, t.Addr)
}

func (s *Server) promote(ctx context.Context, t target) (None, error) {
	if err := s.checkPromotion(ctx, s.store.Load(), t.ID); err != nil {
		return None{}, Refuse(err.Error())
	}
	return None{}, s.store.Load().Promote(ctx, t.ID)
}

func (s *Server) remove(ctx context.Context, t target) (None, error) {
	if t.ID != s.NodeID {
		return None{}, s.store.Load().Remove(ctx, t.ID)
	}
	// The next leader removes this one.
	if err := s.store.Load().Transfer(ctx, 0); err != nil {
		return None{}, fmt.Errorf("node %d leads, and cannot transfer leadership: %w", s.NodeID, err)
	}
	return None{}, codedError{response{CodeNoLeader, fmt.Sprintf("node %d has handed leadership over", s.NodeID)}}
}

// checkNewcomer makes sure that the right node responds at the address, with an empty directory, since adding it would
// overwrite its state, and that its release is not too old.
func (s *Server) checkNewcomer(ctx context.Context, store *raftstore.Store, req target) error {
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
	if refusal, old := errors.AsType[*peer.RefusedError](s.Screen(ctx, req.ID, []string{req.Addr})); old {
		return fmt.Errorf("node %d is not added: %w", req.ID, refusal)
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

func (s *Server) members(ctx context.Context, _ None) (membersResponse, error) {
	store := s.store.Load()
	st := store.Status()
	m := &Members{Leader: st.LeaderID, Term: st.Term, Last: st.LastIndex}
	for _, n := range store.Members() {
		silent := int64(-1)
		if n.Silent >= 0 {
			silent = n.Silent.Milliseconds()
		}
		member := Member{ID: n.ID, Raft: n.Addr, Voter: n.Voter, Alive: n.Alive, SilentMs: silent, LastIndex: n.LastIndex, Data: s.isData(n.ID)}
		if !n.Alive {
			member.Refused = s.Refusal(n.ID)
		}
		m.Nodes = append(m.Nodes, member)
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
	return membersResponse{m}, nil
}
