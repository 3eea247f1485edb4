package raftstore

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// keyTerm is the key under which Raft keeps the term.
var keyTerm = []byte("CurrentTerm")

func serverID(node uint64) raft.ServerID { return raft.ServerID(strconv.FormatUint(node, 10)) }

// nodeOf undoes serverID; 0 for none.
func nodeOf(id raft.ServerID) uint64 {
	n, err := strconv.ParseUint(string(id), 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// singleVoterAddress is a placeholder for the address of a single voter, which is never dialled.
func singleVoterAddress(node uint64) string { return "node-" + strconv.FormatUint(node, 10) }

// voters is the configuration that an empty directory begins with, the same on every node.
func (c *Config) voters() raft.Configuration {
	var servers []raft.Server
	for _, p := range c.initial() {
		servers = append(servers, raft.Server{ID: serverID(p.ID), Address: raft.ServerAddress(p.Addr)})
	}
	return raft.Configuration{Servers: servers}
}

// initial lists the initial voters, ascending by id.
func (c *Config) initial() []Peer {
	if len(c.Peers) == 0 {
		return []Peer{{ID: c.NodeID, Addr: c.advertised()}}
	}
	peers := slices.Clone(c.Peers)
	slices.SortFunc(peers, func(a, b Peer) int { return cmp.Compare(a.ID, b.ID) })
	return peers
}

// empty reports whether the directory has never had a configuration. An empty log after an election means that the log was lost.
func (f *files) empty(d *directory) (bool, error) {
	last, err := f.log.LastIndex()
	if err != nil {
		return false, err
	}
	list, err := f.snapshots.List()
	if err != nil {
		return false, err
	}
	if last > 0 || len(list) > 0 {
		return false, nil
	}
	if d.id.Voteless {
		return true, nil // it has seen terms, but has received no entries
	}
	term, err := f.stable.GetUint64(keyTerm)
	if err != nil && err != errNotFound { //nolint:errorlint // our own store returns it as it is
		return false, err
	}
	if term > 1 {
		return false, fmt.Errorf("%w: the log in %s is empty, and term %d was reached already", ErrDamaged, f.dir, term)
	}
	return true, nil
}

// initialise decides the role of a node with an empty directory: single voter, initial voter of a cluster, or without a vote.
func (s *Store) initialise() error {
	d := s.dir
	switch {
	case d.id.Voteless:
		return nil
	case s.cfg.Join:
		return d.change(func(id *Identity) { id.Voteless = true })
	case len(s.cfg.initial()) > 1 && d.id.Founders == nil:
		founders, err := s.cfg.Found(Founding{NodeID: s.cfg.NodeID, Incarnation: d.id.Incarnation, Peers: s.cfg.initial()})
		if err != nil {
			return err
		}
		if founders == nil {
			s.log.Warn("this node begins without a vote: its data directory is empty and the cluster is not, so it may have lost entries that it " +
				"acknowledged; remove it from the cluster and add it again (coordinatord cluster remove, add)")
			return d.change(func(id *Identity) { id.Voteless = true })
		}
		if err := d.change(func(id *Identity) { id.Founders = founders }); err != nil {
			return err
		}
		crashpoint("founders-written")
	}
	return s.files.bootstrap(&s.cfg)
}

// bootstrap writes the first entry of an empty log: the voters. Unlike the library's own function it can be repeated after
// a crash between its steps.
func (f *files) bootstrap(cfg *Config) error {
	if err := f.stable.SetUint64(keyTerm, 1); err != nil {
		return err
	}
	crashpoint("term-written")
	return f.log.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(cfg.voters())})
}

// checkVoters refuses a directory that belongs to a cluster if this node has no transport. Once a directory has a Raft configuration, the
// initial voters of Config no longer matter.
func (s *Store) checkVoters(have raft.Configuration) error {
	if !s.cfg.singleVoter() {
		if len(s.cfg.Peers) > 0 && len(have.Servers) > 0 && !sameIDs(have, s.cfg.voters()) {
			s.log.Info("the cluster's members differ from the initial voters", zap.String("members", describe(have)))
		}
		return nil
	}
	if len(have.Servers) == 0 || sameIDs(have, s.cfg.voters()) {
		return nil
	}
	return fmt.Errorf("%w: it belongs to a cluster with the members %s, and without --cluster or --join this node cannot reach them", ErrOtherVoters, describe(have))
}

func ids(c raft.Configuration) (ids []uint64) {
	for _, s := range c.Servers {
		ids = append(ids, nodeOf(s.ID))
	}
	slices.Sort(ids)
	return ids
}

func sameIDs(a, b raft.Configuration) bool { return slices.Equal(ids(a), ids(b)) }

// describe formats a configuration in the syntax of --cluster.
func describe(c raft.Configuration) string {
	var parts []string
	for _, s := range c.Servers {
		part := string(s.ID) + "@" + string(s.Address)
		if s.Suffrage != raft.Voter {
			part += " (learner)"
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ",")
}
