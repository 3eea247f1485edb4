package raftstore

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// ErrVoteless is the error of Recover for a directory that may lack entries that its node has acknowledged.
var ErrVoteless = errors.New("raftstore: this node has no vote")

// Recovery describes how a cluster that has lost its majority continues from one directory.
type Recovery struct {
	Dir    string
	Shard  uint32
	Voters []Peer // the cluster from now on; the directory's node is among them
	// Voteless also accepts a directory whose node has no vote. It may lack more entries than the others.
	Voteless bool
	// Apply changes the directory, and converts a log in an old store; without it Recover is a dry run.
	Apply  bool
	Logger *zap.Logger
}

// Recovered is the result of Recover.
type Recovered struct {
	NodeID      uint64
	Index, Term uint64 // of the directory's last entry; recover from the directory with the highest (term, index)
	Members     string // before the recovery
	Voteless    bool   // the node had no vote
}

// Recover forces a new set of voters on a stopped node's directory, without consensus: the last resort when a majority is lost for good.
// Acknowledged entries that this directory lacks are lost. The other nodes' directories must never be used again, since their majority
// could still elect a leader of its own.
func Recover(r Recovery) (*Recovered, error) {
	id, err := requireIdentity(r.Dir)
	if err != nil {
		return nil, err
	}
	cfg := Config{NodeID: id.NodeID, Shard: r.Shard, Dir: r.Dir, Logger: r.Logger, Peers: r.Voters, Join: true, cluster: true}
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	if len(r.Voters) > 0 && !slices.ContainsFunc(r.Voters, func(p Peer) bool { return p.ID == id.NodeID }) {
		return nil, fmt.Errorf("%w: the directory is of node %d, which is not among the voters", ErrRefused, id.NodeID)
	}
	var failed error
	cfg.Fatal = func(err error) { failed = err }
	dir, err := openDirectory(&cfg)
	if err != nil {
		return nil, err
	}
	defer dir.close()
	p := &poison{fatal: cfg.Fatal}
	files, damage, err := openFiles(&cfg, dir.id.LogStore, p)
	if err != nil {
		return nil, err
	}
	defer files.close()
	rec, err := files.recover(&cfg, dir, &r, damage)
	return rec, errors.Join(err, failed)
}

func (f *files) recover(cfg *Config, dir *directory, r *Recovery, damage error) (*Recovered, error) {
	if damage != nil {
		return nil, damage
	}
	b, err := f.boot(cfg, discard{}, nil)
	if err != nil {
		return nil, err
	}
	last, err := f.log.LastIndex()
	if err != nil {
		return nil, err
	}
	rec := &Recovered{NodeID: dir.id.NodeID, Index: max(last, b.pos.index, b.snapshotIndex), Voteless: dir.id.Voteless}
	if rec.Index == 0 {
		return nil, fmt.Errorf("%w: %s is empty, so there is no state to recover", ErrRefused, r.Dir)
	}
	rec.Term, err = f.stable.GetUint64(keyTerm)
	if err != nil && err != errNotFound { //nolint:errorlint // our own store returns it as it is
		return nil, err
	}
	entryTerm := b.pos.term
	have, err := b.pos.configuration()
	if err != nil {
		return nil, err
	}
	for i := b.pos.index + 1; i <= last; i++ {
		var l raft.Log
		if err := f.log.GetLog(i, &l); err != nil {
			return nil, fmt.Errorf("%w: cannot read entry %d of the log in %s: %w", ErrDamaged, i, f.dir, err)
		}
		entryTerm = l.Term
		if l.Type == raft.LogConfiguration {
			have = raft.DecodeConfiguration(l.Data)
		}
	}
	rec.Members = describe(have)
	term := max(rec.Term, entryTerm) + 1
	rec.Term = entryTerm
	if rec.Voteless && !r.Voteless {
		return rec, fmt.Errorf("%w: node %d began with an empty directory while its cluster existed, and may lack entries that it had acknowledged; use another node's directory", ErrVoteless, rec.NodeID)
	}
	if !r.Apply {
		return rec, nil
	}
	if len(r.Voters) == 0 {
		return rec, fmt.Errorf("%w: no voters are named", ErrRefused)
	}
	if f.old != nil {
		if err := checkOwner(r.Dir); err != nil {
			return rec, err
		}
	}
	if err := f.convert(cfg, dir); err != nil {
		return rec, err
	}
	if err := f.stable.SetUint64(keyTerm, term); err != nil {
		return rec, err
	}
	entry := &raft.Log{Index: rec.Index + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(cfg.voters())}
	if err := f.log.StoreLog(entry); err != nil {
		return rec, err
	}
	return rec, dir.change(func(id *Identity) { id.Voteless = false })
}

// discard is a handler that only checks that the state can be read.
type discard struct{}

func (discard) Load(_ uint64, next func() (key, value []byte, ok bool, err error)) error {
	for {
		if _, _, ok, err := next(); err != nil || !ok {
			return err
		}
	}
}
func (discard) Apply(Batch)                 {}
func (discard) Failed([]Ref, error, bool)   {}
func (discard) Collect() (uint64, []Change) { return 0, nil }
func (discard) Lead(uint64)                 {}
func (discard) Resign(uint64)               {}
