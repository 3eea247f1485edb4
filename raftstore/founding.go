package raftstore

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// ErrOtherCensus is the error of a bootstrap whose nodes are configured with different initial voters.
var ErrOtherCensus = errors.New("raftstore: the nodes of the cluster were told different initial voters")

// Founding decides whether an empty directory may bootstrap the cluster. A node that lost its directory also looks empty, and its vote
// could elect a leader that lacks acknowledged entries. So a node bootstraps only if all other initial voters are empty too, or if a
// running voter lists this directory among the founders, the directories that took part in the bootstrap.
type Founding struct {
	NodeID      uint64
	Incarnation string // this directory's unique id
	Peers       []Peer // the initial voters, ascending by id
}

// Standing is a node's bootstrap status, which it reports to nodes with an empty directory.
type Standing struct {
	Incarnation string            `json:"incarnation"`        // its directory's unique id
	Empty       bool              `json:"empty"`              // it has no Raft configuration yet
	Voteless    bool              `json:"voteless,omitempty"` // it has no vote
	Founders    map[uint64]string `json:"founders,omitempty"` // the incarnations of the initial voters when it became one of them
	Peers       []Peer            `json:"peers,omitempty"`    // its configured initial voters, ascending by id; only when it is empty
	Members     string            `json:"members,omitempty"`  // the members of the cluster, for error messages
}

// Standing returns this node's status during the bootstrap.
func (f *Founding) Standing() Standing {
	return Standing{Incarnation: f.Incarnation, Empty: true, Peers: f.Peers}
}

// Decide evaluates the responses of the other initial voters so far, by node id. If decided is false, more responses are needed.
// Otherwise founders is nil if this node begins without a vote.
func (f *Founding) Decide(responses map[uint64]Standing) (founders map[uint64]string, decided bool, err error) {
	counted := map[uint64]string(nil)
	for _, id := range slices.Sorted(maps.Keys(responses)) {
		a := responses[id]
		switch {
		case a.Empty && !a.Voteless:
			if !slices.Equal(a.Peers, f.Peers) {
				return nil, true, fmt.Errorf("%w: node %d was told --cluster %s, and this node, %d, %s", ErrOtherCensus, id, list(a.Peers), f.NodeID, list(f.Peers))
			}
		case a.Founders[f.NodeID] == f.Incarnation:
			counted = a.Founders
		default:
			return nil, true, nil
		}
	}
	if counted != nil {
		return counted, true, nil
	}
	founders = map[uint64]string{f.NodeID: f.Incarnation}
	for _, p := range f.Peers {
		if p.ID == f.NodeID {
			continue
		}
		a, ok := responses[p.ID]
		if !ok {
			return nil, false, nil
		}
		founders[p.ID] = a.Incarnation
	}
	return founders, true, nil
}

// list formats voters in the syntax of --cluster.
func list(peers []Peer) (s string) {
	for i, p := range peers {
		if i > 0 {
			s += ","
		}
		s += fmt.Sprintf("%d@%s", p.ID, p.Addr)
	}
	return s
}

// Standing returns this node's bootstrap status.
func (s *Store) Standing() Standing {
	id := s.Identity()
	c := s.configuration()
	st := Standing{Incarnation: id.Incarnation, Empty: len(c.Servers) == 0, Voteless: id.Voteless, Founders: id.Founders, Members: describe(c)}
	if st.Empty {
		st.Peers = s.cfg.initial()
	}
	return st
}
