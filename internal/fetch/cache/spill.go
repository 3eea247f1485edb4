package cache

import (
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"sync"
	"time"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

const (
	// SpillFile is the one file that a [Spill] has in its directory.
	SpillFile = "records.spill"

	spillBlock = 4 << 10
	// spillPause is how long nothing is written after a failed write.
	spillPause = time.Minute
)

// Spill is a file for the segments that slower readers still need and that do not fit into memory. It is never synced: Kafka has the
// records, and they are read from there after any error.
type Spill struct {
	file *os.File

	mu     sync.Mutex
	blocks blocks
	failed time.Time
}

// spilled is the copy of a region in a [Spill].
type spilled struct {
	extents []extent
	size    int
	crc     uint32
}

// OpenSpill creates the directory if it is missing, and empties its [SpillFile], which grows to limit bytes at most. Other files are left
// alone. It fails if another process uses the file.
func OpenSpill(dir string, limit int64) (*Spill, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	file, err := openExclusive(filepath.Join(dir, SpillFile))
	if err != nil {
		return nil, err
	}
	if err := errors.Join(file.Truncate(0), file.Chmod(0o600)); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &Spill{file: file, blocks: blocks{limit: int(limit / spillBlock)}}, nil
}

// Close empties the file. The cache that uses it is closed first.
func (s *Spill) Close() error { return errors.Join(s.file.Truncate(0), s.file.Close()) }

// write returns a copy of a region; nil, without an error, if there is no space.
func (s *Spill) write(r *region) (*spilled, error) {
	to := &spilled{size: r.size}
	s.mu.Lock()
	if time.Since(s.failed) >= spillPause {
		to.extents = s.blocks.take(blocksFor(r.size, spillBlock))
	}
	s.mu.Unlock()
	if to.extents == nil {
		return nil, nil
	}
	done := 0
	for _, e := range to.extents {
		at := int64(e.first) * spillBlock
		for _, piece := range r.appendRange(nil, done, done+e.count*spillBlock) {
			if _, err := s.file.WriteAt(piece, at); err != nil {
				s.mu.Lock()
				defer s.mu.Unlock()
				s.blocks.give(to.extents)
				s.failed = time.Now()
				return nil, err
			}
			at += int64(len(piece))
			done += len(piece)
			to.crc = crc32.Update(to.crc, castagnoli, piece)
		}
	}
	return to, nil
}

// read reads a copy into a buffer of its size.
func (s *Spill) read(from *spilled, buffer []byte) error {
	rest := buffer
	for _, e := range from.extents {
		n := min(len(rest), e.count*spillBlock)
		if _, err := s.file.ReadAt(rest[:n], int64(e.first)*spillBlock); err != nil {
			return err
		}
		rest = rest[n:]
	}
	if crc32.Checksum(buffer, castagnoli) != from.crc {
		return &os.PathError{Op: "read", Path: s.file.Name(), Err: errors.New("checksum mismatch")}
	}
	return nil
}

func (s *Spill) free(copied *spilled) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.blocks.give(copied.extents)
}

// held returns the bytes in use; s may be nil.
func (s *Spill) held() int64 {
	if s == nil {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return int64(s.blocks.inUse) * spillBlock
}

// trim empties the file if none of it is in use; s may be nil.
func (s *Spill) trim() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.blocks.inUse == 0 && s.blocks.words != nil && s.file.Truncate(0) == nil {
		s.blocks = blocks{limit: s.blocks.limit}
	}
}
