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
	return b.open(int64(size), int64(size), pieces)
}

// open returns a file that begins with pieces, and for which so many bytes are reserved; nil if that fails. The disk must have room for
// the whole message.
func (b *Budget) open(reserved, whole int64, pieces [][]byte) *spillFile {
	f := &spillFile{budget: b, size: reserved}
	files, bytes := b.files.Add(1), b.spilled.Add(reserved)
	err := errSpillFull
	if (b.cfg.MaxFiles == 0 || files <= b.cfg.MaxFiles) && (reserved == 0 || bytes/spillFactor <= b.cfg.Bytes) {
		err = f.create(whole, pieces)
	}
	if err != nil {
		f.discard()
		b.spillFailed(err)
		return nil
	}
	b.spills.Add(1)
	return f
}

func (f *spillFile) create(whole int64, pieces [][]byte) (err error) {
	f.File, err = os.CreateTemp(f.budget.cfg.SpillDir, "response-*.tmp")
	if err != nil {
		return err
	}
	if err := os.Remove(f.Name()); err != nil {
		return err
	}
	if free, known := freeBytes(f.File); known && free-whole < f.budget.cfg.DiskReserve {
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
		f.budget.files.Add(-1)
	}
}

func (b *Budget) spillFailed(err error) {
	b.spillErrors.Add(1)
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.warnedAt) >= warnPause {
		b.warnedAt = time.Now()
		b.cfg.Log.Warn("cannot move the request or response of a slow client to a temporary file; it stays in memory, and other large ones may wait",
			zap.String("directory", b.cfg.SpillDir), zap.Error(err))
	}
}
