package raftstore

import (
	"errors"
	"fmt"
	"os"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// Converted is the result of ConvertLog.
type Converted struct {
	From    string `json:"from"`    // the log store before the conversion
	To      string `json:"to"`      // the log store after it
	Entries uint64 `json:"entries"` // the number of copied entries
}

// ConvertLog moves the log of a stopped node's directory to another log store, and needs disk space for both meanwhile. The directory
// switches atomically, so it is usable after any interruption; a second call removes the leftover files. It returns the errors of Open, and
// ErrNoDataDirectory.
func ConvertLog(dir, to string) (*Converted, error) {
	if err := CheckLogStore(to); err != nil {
		return nil, fmt.Errorf("raftstore: %w", err)
	}
	id, err := requireIdentity(dir)
	if err != nil {
		return nil, err
	}
	if err := checkOwner(dir); err != nil {
		return nil, err
	}
	cfg := &Config{NodeID: id.NodeID, Dir: dir, Logger: zap.NewNop(), cluster: true, keepLog: true}
	d, err := openDirectory(cfg)
	if err != nil {
		return nil, err
	}
	defer d.close()
	if err := checkStart(cfg); err != nil {
		return nil, err
	}
	shard, done := shardDir(dir, 0), &Converted{From: d.id.LogStore, To: to}
	if done.From != to {
		done.Entries, err = copyLog(shard, done.From, to)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("the log stays in %s: %w", done.From, err), os.RemoveAll(logPath(shard, to)))
		}
		if err := d.change(func(id *Identity) { id.LogStore, id.Format = to, logLayouts[to].format }); err != nil {
			return nil, err
		}
	}
	for store := range logLayouts {
		if store != to {
			err = errors.Join(err, os.RemoveAll(logPath(shard, store)))
		}
	}
	return done, err
}

// checkStart refuses files that a node could not start from. None of them may be removed then.
func checkStart(cfg *Config) error {
	f, damage, err := openFiles(cfg, &poison{fatal: func(error) {}})
	if err != nil {
		return err
	}
	defer f.close()
	_, err = f.boot(cfg, discard{}, damage)
	return err
}

// copyLog makes a new log with the entries of the old one, and returns their number.
func copyLog(shard, from, to string) (n uint64, err error) {
	source, err := openLog(shard, from, zap.NewNop())
	if err != nil {
		return 0, err
	}
	defer source.Close()
	if err := os.RemoveAll(logPath(shard, to)); err != nil {
		return 0, err
	}
	target, err := openLog(shard, to, zap.NewNop())
	if err != nil {
		return 0, err
	}
	n, err = copyEntries(source, target)
	return n, errors.Join(err, target.Close())
}

func copyEntries(source, target raft.LogStore) (uint64, error) {
	first, err := source.FirstIndex()
	if err != nil || first == 0 {
		return 0, err
	}
	last, err := source.LastIndex()
	if err != nil {
		return 0, err
	}
	for i := first; i <= last; {
		var batch []*raft.Log
		for size := 0; size < maxBatchBytes && i <= last; i++ {
			entry := new(raft.Log)
			if err := source.GetLog(i, entry); err != nil {
				return 0, fmt.Errorf("cannot read entry %d: %w", i, err)
			}
			batch, size = append(batch, entry), size+entryOverhead+len(entry.Data)
		}
		if err := target.StoreLogs(batch); err != nil {
			return 0, err
		}
		crashpoint("log-converting")
	}
	return last - first + 1, nil
}
