package seglog

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
)

// Errors of a log.
var (
	ErrDamaged  = errors.New("the log is damaged")
	ErrNotFound = errors.New("the log has no such record")
)

const (
	maxFrame      = 1 << 30
	sealSize      = 2 * headSize
	maxKeptBuffer = 1 << 20
)

// Log is an open log, safe for concurrent use. After a failed write it refuses every change.
type Log struct {
	dir     string
	options Options
	torn    int

	deleteMu sync.Mutex // one Delete at a time; taken before writeMu

	writeMu  sync.Mutex
	segments []*segment    // the last one is active
	offset   int           // the offset of the next frame in the active segment
	spare    chan *segment // yields the next segment, or nil if it could not be made; a nil channel: none is being prepared
	unerased int           // bytes of a torn frame at offset; they stay until the first change, as evidence if the caller refuses the log
	buf      []byte
	failed   error

	indexMu sync.RWMutex // never held during I/O
	index   index        // changed under both writeMu and indexMu
}

// Torn returns how many bytes of an unfinished write Open has dropped.
func (l *Log) Torn() int { return l.torn }

// Bounds returns the first and the last index; 0, 0 if the log is empty.
func (l *Log) Bounds() (first, last uint64) {
	l.indexMu.RLock()
	defer l.indexMu.RUnlock()
	if len(l.index.locations) == 0 {
		return 0, 0
	}
	return l.index.start, l.index.end() - 1
}

// Read returns a record, or [ErrNotFound]. Frames are verified only by Open: later damage is for the record's own checksum to find.
func (l *Log) Read(i uint64) ([]byte, error) {
	l.indexMu.RLock()
	if i < l.index.start || i >= l.index.end() {
		l.indexMu.RUnlock()
		return nil, ErrNotFound
	}
	at := l.index.locations[i-l.index.start]
	l.indexMu.RUnlock()
	b, err := at.read()
	if errors.Is(err, os.ErrClosed) { // deleted meanwhile
		return nil, ErrNotFound
	}
	return b, err
}

func (at location) read() ([]byte, error) {
	b := make([]byte, at.length)
	_, err := at.segment.file.ReadAt(b, int64(at.offset))
	return b, err
}

// Append makes records of at most 1 GiB in all durable. base is the index of the first: the one after the log's last, or any above 0
// if the log is empty.
func (l *Log) Append(base uint64, records [][]byte) error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	first, last := l.Bounds()
	if base == 0 || last != 0 && base != last+1 {
		return fmt.Errorf("index %d does not follow %d", base, last)
	}
	if first == 0 {
		first = base
	}
	return l.change(&frame{kind: kindChange, first: first, base: base, records: records})
}

// Delete removes the records from lo to hi, which lie at one end of the log, and then the segments before the first record.
func (l *Log) Delete(lo, hi uint64) error {
	l.deleteMu.Lock()
	defer l.deleteMu.Unlock()
	unused, err := l.dropRange(lo, hi)
	for _, s := range unused {
		// Each removal is synced, so that a crash leaves no gap among the segments.
		if err = errors.Join(err, s.file.Close()); err == nil {
			err = errors.Join(os.Remove(s.file.Name()), l.options.syncDir(l.dir))
		}
	}
	return err
}

func (l *Log) dropRange(lo, hi uint64) (unused []*segment, err error) {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	first, last := l.Bounds()
	f := frame{kind: kindChange, first: first, base: last + 1}
	switch lo, hi = max(lo, first), min(hi, last); {
	case first == 0 || lo > hi:
		return nil, nil
	case lo == first:
		f.first = hi + 1
	case hi == last:
		f.base = lo
	default:
		return nil, fmt.Errorf("removing %d..%d would leave a gap in %d..%d", lo, hi, first, last)
	}
	if err := l.change(&f); err != nil {
		return nil, err
	}
	n := len(l.segments) - 1
	if len(l.index.locations) > 0 {
		n = slices.Index(l.segments, l.index.locations[0].segment)
	}
	unused, l.segments = l.segments[:n], l.segments[n:]
	return unused, nil
}

func (l *Log) active() *segment { return l.segments[len(l.segments)-1] }

// change makes a frame durable, and then visible. The caller holds writeMu.
func (l *Log) change(f *frame) error {
	size := f.size()
	if size > maxFrame {
		return fmt.Errorf("an append of %d bytes exceeds the limit of %d", size, maxFrame)
	}
	if l.failed == nil && l.unerased > 0 {
		l.failed, l.unerased = l.options.erase(l.active().file, l.offset, l.offset+l.unerased), 0
	}
	if l.failed == nil && l.offset+size+sealSize > l.active().size {
		l.failed = l.rotate(headSize + size + sealSize)
	}
	if l.failed == nil {
		l.failed = l.write(f)
	}
	if l.failed != nil {
		return l.failed
	}
	l.indexMu.Lock()
	l.index.apply(f, l.active(), l.offset)
	l.indexMu.Unlock()
	l.offset += size
	if l.spare == nil && l.offset > l.active().size/2 {
		l.prepare()
	}
	return nil
}

func (l *Log) write(f *frame) error {
	b := f.encode(l.buf, l.active().salt, l.offset)
	if cap(b) <= maxKeptBuffer {
		l.buf = b
	}
	return l.options.writeSynced(l.active().file, b, l.offset)
}

func (l *Log) nextSize() int { return min(2*l.active().size, l.options.maxSegment) }

// prepare begins to make the next segment, so that no append has to wait for that.
func (l *Log) prepare() {
	spare := make(chan *segment, 1)
	number := l.active().number + 1
	size := l.nextSize()
	l.spare = spare
	create := func() {
		s, _ := l.options.createSegment(l.dir, number, size) // rotate tries again, and reports the error
		spare <- s
	}
	if l.options.inline {
		create()
	} else {
		go create()
	}
}

// takeSpare waits for the prepared segment; nil if there is none.
func (l *Log) takeSpare() (s *segment) {
	if l.spare != nil {
		s, l.spare = <-l.spare, nil
	}
	return s
}

// rotate goes on to a segment of at least size bytes. The seal is written once that segment exists, so that its loss can be noticed.
func (l *Log) rotate(size int) (err error) {
	next := l.takeSpare()
	if next != nil && next.size < size {
		_, next = next.file.Close(), nil // nothing was written through it
	}
	if next == nil {
		if next, err = l.options.createSegment(l.dir, l.active().number+1, max(size, l.nextSize())); err != nil {
			return fmt.Errorf("cannot create the next segment: %w", err)
		}
	}
	if err := l.write(&frame{kind: kindSeal}); err != nil {
		return errors.Join(err, next.file.Close())
	}
	l.segments, l.offset = append(l.segments, next), headSize
	return nil
}

// Close closes the files. Everything is durable already.
func (l *Log) Close() (err error) {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if s := l.takeSpare(); s != nil {
		err = s.file.Close()
	}
	for _, s := range l.segments {
		err = errors.Join(err, s.file.Close())
	}
	l.segments, l.failed = nil, os.ErrClosed
	return err
}
