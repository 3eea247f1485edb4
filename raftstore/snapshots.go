package raftstore

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// retainedSnapshots is how many snapshots stay on disk. If the newest is damaged, the log after the older one is gone, but an operator
// can still inspect that one.
const retainedSnapshots = 2

// snapshots is raft.SnapshotStore on the library's file store. While Raft starts it also lists the materialised copy,
// which is as good as a snapshot and usually newer, so that Raft neither scans nor replays the entries before it.
type snapshots struct {
	*raft.FileSnapshotStore
	unreadable func() // is called when a snapshot cannot be opened; nil until Raft starts

	mu     sync.Mutex
	hidden map[string]bool
	copied *raft.SnapshotMeta
}

func openSnapshots(dir string, log hclog.Logger) (*snapshots, error) {
	if err := removeUnfinished(filepath.Join(dir, "snapshots")); err != nil {
		return nil, fmt.Errorf("raftstore: cannot remove unfinished snapshots in %s: %w", dir, err)
	}
	files, err := raft.NewFileSnapshotStoreWithLogger(dir, retainedSnapshots, log)
	if err != nil {
		return nil, fmt.Errorf("raftstore: cannot open the snapshots in %s: %w", dir, err)
	}
	return &snapshots{FileSnapshotStore: files, hidden: map[string]bool{}}, nil
}

// removeUnfinished removes the partial snapshots that a crash has left.
func removeUnfinished(dir string) error {
	found, err := os.ReadDir(dir)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	for _, f := range found {
		if strings.HasSuffix(f.Name(), ".tmp") {
			if err := os.RemoveAll(filepath.Join(dir, f.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}

// List lists the snapshots that can be used, newest first.
func (s *snapshots) List() ([]*raft.SnapshotMeta, error) {
	found, err := s.FileSnapshotStore.List()
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]*raft.SnapshotMeta, 0, len(found)+1)
	if s.copied != nil {
		list = append(list, s.copied)
	}
	for _, m := range found {
		if !s.hidden[m.ID] {
			list = append(list, m)
		}
	}
	return list, nil
}

// hide keeps a damaged snapshot from Raft and from followers.
func (s *snapshots) hide(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hidden[id] = true
}

// offerCopy lists the materialised copy as the newest snapshot, or stops doing so.
func (s *snapshots) offerCopy(m *raft.SnapshotMeta) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.copied = m
}

// Open implements raft.SnapshotStore. It compares the checksum with the file's bytes first.
func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, rc, err := s.FileSnapshotStore.Open(id)
	if err != nil && s.unreadable != nil {
		s.unreadable()
	}
	return meta, rc, err
}

// intact reports whether a snapshot can be opened and matches its checksum.
func (s *snapshots) intact(id string) bool {
	_, rc, err := s.Open(id)
	return err == nil && rc.Close() == nil
}

// read opens a snapshot after its checksum was compared with the file's bytes.
func (s *snapshots) read(id string) (*snapshotReader, io.Closer, error) {
	_, rc, err := s.Open(id)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %s: %w", errSnapshotDamaged, id, err)
	}
	r, err := newSnapshotReader(rc)
	if err != nil {
		_ = rc.Close()
		return nil, nil, err
	}
	return r, rc, nil
}

// header reads only the head of a snapshot.
func (s *snapshots) header(dir, id string) (position, error) {
	f, err := os.Open(filepath.Join(dir, "snapshots", id, "state.bin"))
	if err != nil {
		return position{}, err
	}
	defer f.Close()
	r, err := newSnapshotReader(f)
	if err != nil {
		return position{}, err
	}
	return r.pos, nil
}

// maxSnapshotMeta bounds a snapshot's description.
const maxSnapshotMeta = 8 << 20

// listSnapshotMetas reads the descriptions of the finished snapshots in a directory, newest first.
func listSnapshotMetas(dir string) ([]*raft.SnapshotMeta, error) {
	found, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var list []*raft.SnapshotMeta
	for _, e := range found {
		if !e.IsDir() || strings.HasSuffix(e.Name(), ".tmp") {
			continue
		}
		f, err := os.Open(filepath.Join(dir, e.Name(), "meta.json"))
		if err != nil {
			continue // an unreadable snapshot is skipped
		}
		var m raft.SnapshotMeta
		err = json.NewDecoder(io.LimitReader(f, maxSnapshotMeta)).Decode(&m)
		_ = f.Close()
		if err == nil && m.ID == e.Name() {
			list = append(list, &m)
		}
	}
	slices.SortFunc(list, func(a, b *raft.SnapshotMeta) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index), strings.Compare(b.ID, a.ID))
	})
	return list, nil
}
