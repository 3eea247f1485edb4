package raftstore

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// catchingUpFile is empty. A cluster's directory has it from its creation until [Store.CaughtUp].
const catchingUpFile = "catching-up"

// markNew precedes the first write of the identity, which syncs the directory.
func (d *directory) markNew(cfg *Config) error {
	if cfg.StreamLayer == nil {
		return nil
	}
	return writeSynced(filepath.Join(d.path, catchingUpFile), nil)
}

// CatchingUp reports whether the replica may lack entries from before its directory was created. It reads the disk.
func (s *Store) CatchingUp() bool {
	_, err := os.Stat(filepath.Join(s.cfg.Dir, catchingUpFile))
	return !errors.Is(err, fs.ErrNotExist)
}

// CaughtUp ends [Store.CatchingUp] for good. The handler must have applied a command that was proposed after the store was opened.
func (s *Store) CaughtUp(ctx context.Context) error {
	if err := s.Materialise(ctx); err != nil {
		return err
	}
	return os.RemoveAll(filepath.Join(s.cfg.Dir, catchingUpFile))
}
