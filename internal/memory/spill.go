package memory

import (
	"bufio"
	"errors"
	"os"
	"time"

	"go.uber.org/zap"
)

// warnPause is the least time between two warnings of failed spills.
const warnPause = 5 * time.Minute

var (
	errSpillFull = errors.New("the temporary files have reached their limit")
	errDiskFull  = errors.New("the disk is nearly full")
)

// spillFile has the bytes of one message. It has no name, so that it ends with the process, and is never synced.
type spillFile struct {
	*os.File
	budget *Budget
	size   int64 // reserved
}

// spill returns a file for size bytes that begins with pieces; nil if that fails.
func (b *Budget) spill(size int, pieces ...[]byte) *spillFile {
	f := &spillFile{budget: b, size: int64(size)}
	err := errSpillFull
	if b.spilled.Add(f.size)/spillFactor <= b.cfg.Bytes {
		err = f.create(pieces)
	}
	if err != nil {
		f.discard()
		b.spillFailed(err)
		return nil
	}
	b.spills.Add(1)
	return f
}

func (f *spillFile) create(pieces [][]byte) (err error) {
	f.File, err = os.CreateTemp(f.budget.cfg.SpillDir, "response-*.tmp")
	if err != nil {
		return err
	}
	if err := os.Remove(f.Name()); err != nil {
		return err
	}
	if free, known := freeBytes(f.File); known && free-f.size < f.budget.cfg.DiskReserve {
		return errDiskFull
	}
	w := bufio.NewWriter(f.File)
	for _, p := range pieces {
		_, _ = w.Write(p) // Flush returns the error
	}
	return w.Flush()
}

// discard frees the file, which may be nil.
func (f *spillFile) discard() {
	if f != nil {
		_ = f.Close() // its content is not needed
		f.budget.spilled.Add(-f.size)
	}
}

func (b *Budget) spillFailed(err error) {
	b.spillErrors.Add(1)
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.warnedAt) >= warnPause {
		b.warnedAt = time.Now()
		b.cfg.Log.Warn("cannot move the response for a slow client to a temporary file; it stays in memory, and other large responses may wait",
			zap.String("directory", b.cfg.SpillDir), zap.Error(err))
	}
}
