package raftstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	"go.uber.org/zap"
)

// files are the open files of one shard.
type files struct {
	dir       string
	log       *guardedLog
	old       *oldLog // what log wraps until it is converted; nil if it is in segments
	stable    *boltStable
	state     *stateDB
	snapshots *snapshots
}

// openFiles opens or creates the files; store is the directory's log store. If the materialised copy is damaged, state is nil and damage has the reason.
func openFiles(cfg *Config, store string, p *poison) (f *files, damage, err error) {
	f = &files{dir: shardDir(cfg.Dir, cfg.Shard)}
	if err := mkdirSynced(f.dir); err != nil {
		return nil, nil, fmt.Errorf("raftstore: cannot create %s: %w", f.dir, err)
	}
	crashpoint("shard-created")
	defer func() {
		if err != nil {
			f.close()
			f = nil
		}
	}()
	var log closableLog
	if store == storeSegments {
		log, err = cfg.openSegments(f.dir)
	} else {
		f.old, err = openOldLog(f.dir, store)
		log = f.old
	}
	if err != nil {
		return f, nil, err
	}
	f.log = &guardedLog{closableLog: log, poison: p, observer: cfg.Observer, dir: f.dir}
	f.stable, err = openBoltStable(filepath.Join(f.dir, "stable.db"), p)
	if err != nil {
		return f, nil, err
	}
	f.snapshots, err = openSnapshots(f.dir, newHCLog(cfg.Logger, cfg.singleVoter()))
	if err != nil {
		return f, nil, err
	}
	f.state, err = openState(f.statePath())
	if errors.Is(err, ErrDamaged) {
		return f, err, nil
	}
	return f, nil, err
}

// openSegments opens or creates the log in a shard's directory.
func (c *Config) openSegments(shard string) (closableLog, error) {
	segments, err := openSegmentLog(logPath(shard, storeSegments), false, c.Logger)
	if err != nil {
		return nil, err
	}
	log := inject(c.Dir, segments)
	if c.wrapLog != nil {
		log = c.wrapLog(log)
	}
	return log, nil
}

func (f *files) statePath() string { return filepath.Join(f.dir, "state.db") }

func (f *files) close() {
	if f.log != nil {
		_ = f.log.Close()
	}
	if f.stable != nil {
		_ = f.stable.Close()
	}
	if f.state != nil {
		_ = f.state.Close()
	}
}

// booted is the result of boot.
type booted struct {
	pos           position           // where the state was loaded
	copied        *raft.SnapshotMeta // the materialised copy as a snapshot for Raft to start from; nil if a snapshot is as new
	rewrite       []Change           // the whole state, if the copy must be rewritten
	renew         bool               // the copy must be replaced by rewrite
	snapshotIndex uint64             // index of the newest snapshot, 0 if there is none
	lag           uint64             // entries between the newest snapshot and pos
}

// boot loads the newest intact copy of the state into the handler. It fails if the log does not continue from that copy without a gap,
// because acknowledged entries are lost then.
func (f *files) boot(cfg *Config, h Handler, damage error) (*booted, error) {
	first, err := f.log.FirstIndex()
	if err != nil {
		return nil, err
	}
	last, err := f.log.LastIndex()
	if err != nil {
		return nil, err
	}
	var pos position
	if damage == nil {
		pos, damage = f.state.position()
	}
	faults := damage
	for {
		meta, head, err := f.newestSnapshot()
		if err != nil {
			return nil, err
		}
		b := &booted{}
		if meta != nil {
			b.snapshotIndex = meta.Index
		}
		switch {
		case damage == nil && pos.index > 0 && (meta == nil || pos.index >= head.index):
			if err := f.loadCopy(h, pos); err != nil {
				damage, faults = err, errors.Join(faults, err)
				continue
			}
			b.pos = pos
			base := b.snapshotIndex
			if meta != nil {
				b.pos.newestConfiguration(meta.ConfigurationIndex, meta.Configuration)
			}
			b.lag = max(pos.index, base) - base
			if pos.index > base {
				b.copied, err = copyAsSnapshot(b.pos)
				if err != nil {
					return nil, err
				}
				base = pos.index
			}
			if err := f.checkLog(cfg, meta, base, first, last, b.copied != nil, &pos); err != nil {
				return nil, errors.Join(err, faults)
			}
		case meta != nil:
			b.rewrite, err = f.loadSnapshot(h, meta)
			if err != nil {
				cfg.Logger.Error("cannot load a snapshot, skipping it", zap.String("snapshot", meta.ID), zap.Error(err))
				f.snapshots.hide(meta.ID)
				faults = errors.Join(faults, err)
				continue
			}
			b.pos, b.renew = head, true
			b.pos.newestConfiguration(meta.ConfigurationIndex, meta.Configuration)
			if err := f.checkLog(cfg, meta, meta.Index, first, last, false, nil); err != nil {
				return nil, errors.Join(err, faults)
			}
		default:
			if err := f.checkLog(cfg, nil, 0, first, last, false, nil); err != nil {
				return nil, errors.Join(err, faults)
			}
			if err := h.Load(0, func() ([]byte, []byte, bool, error) { return nil, nil, false, nil }); err != nil {
				return nil, fmt.Errorf("raftstore: the handler cannot load the empty state: %w", err)
			}
			b.renew = damage != nil
		}
		if damage != nil {
			if err := f.replaceState(cfg, damage); err != nil {
				return nil, err
			}
		}
		return b, nil
	}
}

// newestSnapshot returns the newest snapshot whose head can be read; nil if there is none.
func (f *files) newestSnapshot() (*raft.SnapshotMeta, position, error) {
	for {
		list, err := f.snapshots.List()
		if err != nil {
			return nil, position{}, fmt.Errorf("raftstore: cannot list the snapshots in %s: %w", f.dir, err)
		}
		if len(list) == 0 {
			return nil, position{}, nil
		}
		head, err := f.snapshots.header(f.dir, list[0].ID)
		if err == nil && head.index <= list[0].Index {
			return list[0], head, nil
		}
		f.snapshots.hide(list[0].ID)
	}
}

// checkLog refuses a log that does not continue from base up to the last index known to have been applied. It removes a log that the
// newest snapshot, which may be nil, has replaced.
func (f *files) checkLog(cfg *Config, newest *raft.SnapshotMeta, base, first, last uint64, fromCopy bool, pos *position) error {
	if last > 0 && first > base+1 {
		return fmt.Errorf("%w: the log in %s begins at %d, and no intact copy of the state reaches further than %d", ErrDamaged, f.dir, first, base)
	}
	if last < base && (cfg.singleVoter() || fromCopy) {
		return fmt.Errorf("%w: the log in %s ends at %d, and the state was at %d already", ErrDamaged, f.dir, last, base)
	}
	replaced := last > 0 && last < base
	if newest != nil && !fromCopy && !cfg.singleVoter() {
		var l raft.Log
		replaced = replaced || f.log.GetLog(newest.Index, &l) == nil && l.Term != newest.Term
	}
	if replaced {
		// The process ended between the installation of a snapshot and the removal of the log.
		return f.log.DeleteRange(first, last)
	}
	if pos != nil && pos.index >= first && pos.index <= last && first > 0 {
		var l raft.Log
		if err := f.log.GetLog(pos.index, &l); err != nil {
			return fmt.Errorf("%w: cannot read entry %d of the log in %s: %w", ErrDamaged, pos.index, f.dir, err)
		}
		if l.Term != pos.term {
			return fmt.Errorf("%w: the log and the copy of the state in %s have diverged (entry %d has term %d and term %d)",
				ErrDamaged, f.dir, pos.index, l.Term, pos.term)
		}
	}
	return nil
}

// loadCopy loads the materialised copy. After an error the copy cannot be used, and the handler has kept its old state.
func (f *files) loadCopy(h Handler, pos position) error {
	_, err := guardFaults(func() (struct{}, error) {
		return struct{}{}, f.state.db.View(func(tx *bbolt.Tx) error { return h.Load(pos.index, values(tx)) })
	})
	if err != nil {
		return fmt.Errorf("raftstore: cannot load the materialised copy in %s: %w", f.dir, err)
	}
	return nil
}

func (f *files) loadSnapshot(h Handler, meta *raft.SnapshotMeta) ([]Change, error) {
	r, closer, err := f.snapshots.read(meta.ID)
	if err != nil {
		return nil, err
	}
	defer closer.Close()
	return loadSnapshot(h, r)
}

func copyAsSnapshot(p position) (*raft.SnapshotMeta, error) {
	c, err := p.configuration()
	if err != nil {
		return nil, err
	}
	return &raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: "materialised-" + strconv.FormatUint(p.index, 10), Index: p.index, Term: p.term,
		Configuration: c, ConfigurationIndex: p.confIndex,
	}, nil
}

// replaceState renames a damaged copy, so that it can be examined, and creates a new one.
func (f *files) replaceState(cfg *Config, damage error) error {
	path := f.statePath()
	cfg.Logger.Error("the materialised copy is damaged and will be rebuilt", zap.String("kept", path+".damaged"), zap.Error(damage))
	if f.state != nil {
		_ = f.state.Close()
		f.state = nil
	}
	if err := os.Rename(path, path+".damaged"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("raftstore: cannot rename the damaged %s: %w", path, err)
	}
	crashpoint("state-set-aside")
	var err error
	f.state, err = openState(path)
	return err
}
