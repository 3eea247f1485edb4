package raftstore

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// ErrOtherCensus is the error of a first start whose nodes were told different initial voters.
var ErrOtherCensus = errors.New("raftstore: the nodes of the cluster were told different initial voters")

// Founding decides whether an empty directory may found the cluster. A node that lost its directory also looks empty, and its vote
// could elect a leader that lacks acknowledged entries. So a node begins only if all other initial voters are empty too, or if a
// running voter lists this directory among the founders.
type Founding struct {
	NodeID      uint64
	Incarnation string // of this directory
	Peers       []Peer // the initial voters, ascending by id
}

// Standing is what a node says of its directory to one that is empty.
type Standing struct {
	Incarnation string            `json:"incarnation"`
	Empty       bool              `json:"empty"`              // it has no members' list yet
	Voteless    bool              `json:"voteless,omitempty"` // it has no vote
	Founders    map[uint64]string `json:"founders,omitempty"` // the incarnations of the initial voters when it became one of them
	Peers       []Peer            `json:"peers,omitempty"`    // the initial voters that it was told, ascending by id; only when it is empty
	Members     string            `json:"members,omitempty"`  // who is in the cluster, for people
}

// Standing is what this node answers while it is being founded.
func (f *Founding) Standing() Standing {
	return Standing{Incarnation: f.Incarnation, Empty: true, Peers: f.Peers}
}

// Decide looks at the answers of the other initial voters, by node id, as far as they have come. decided false asks for
// more of them. founders nil then means that this node begins without a vote.
func (f *Founding) Decide(answers map[uint64]Standing) (founders map[uint64]string, decided bool, err error) {
	counted := map[uint64]string(nil)
	for _, id := range slices.Sorted(maps.Keys(answers)) {
		a := answers[id]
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
		a, ok := answers[p.ID]
		if !ok {
			return nil, false, nil
		}
		founders[p.ID] = a.Incarnation
	}
	return founders, true, nil
}

// list writes voters as --cluster takes them.
func list(peers []Peer) (s string) {
	for i, p := range peers {
		if i > 0 {
			s += ","
		}
		s += fmt.Sprintf("%d@%s", p.ID, p.Addr)
	}
	return s
}

// Standing tells what this node answers to an initial voter that is empty.
func (s *Store) Standing() Standing {
	id := s.Identity()
	c := s.configuration()
	st := Standing{Incarnation: id.Incarnation, Empty: len(c.Servers) == 0, Voteless: id.Voteless, Founders: id.Founders, Members: describe(c)}
	if st.Empty {
		st.Peers = s.cfg.initial()
	}
	return st
}
