package split

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A chunk has about one full batch for each bucket, within these bounds on its uncompressed records. A small one stays in the processor's
// cache between decompression and encoding.
const (
	minChunkBytes   = 512 << 10
	maxChunkBytes   = 4 << 20
	maxChunkRecords = 32 << 10
)

// Input is a record set as a Fetch response has it, and the way to divide it.
type Input struct {
	// Records has batches of magic 2, and must not change until the next Begin. A last batch that is cut off is left out, as are control
	// batches.
	Records []byte
	// Aborted is the response's list for read_committed, in any order. The records of these transactions are left out.
	Aborted []Aborted
	// KeepAborted decodes these records all the same. Only [Splitter.EachRecord] tells them from the others.
	KeepAborted bool
	// LogStart leaves out the records below it: Kafka sends the batch whole in which the log starts.
	LogStart int64
	Rule     fetch.Rule
	// Partition is the one that has the records, for [Chunk.Misplaced].
	Partition int32
	// MaxBatch is the most bytes of uncompressed records that a batch may have; 0: [MaxBatchBytes].
	MaxBatch int
	// Borrow returns an empty buffer with a capacity of at least size bytes, for a batch above [ScratchBytes]. Each call ends the use of
	// the buffer before. nil: buffers come from the heap.
	Borrow func(size int) []byte
	// TooLarge reports whether a batch is known to exceed MaxBatch, so that it is not decompressed again. It may be nil.
	TooLarge func(base int64, crc uint32) bool
}

// Chunk describes the records that [Splitter.Next] has decoded.
type Chunk struct {
	// First and Next are the offsets that the chunk covers, from First up to, but not including, Next. Offsets without a record are control
	// batches, aborted records or holes in the log. The two are equal after the last whole batch.
	First, Next int64
	// Aborted is the last offset that was left out of an aborted transaction; -1: none was.
	Aborted int64
	// Epoch is the leader epoch under which the last batch was written.
	Epoch int32
	// Partial says that the chunk ends within a large batch.
	Partial bool
	// Misplaced says that the default partitioner would put a key into another of the rule's partitions, as after the topic has grown.
	Misplaced bool
	// Batches counts the batches that have ended in the chunk. Stored is their bytes in the record set, and Largest those of the largest.
	Batches, Stored, Largest int
	// Plain is the bytes of uncompressed records.
	Plain int
}

// Splitter divides record batches. The zero value is ready. It reuses its memory, and is for one goroutine at a time.
type Splitter struct {
	chunkBytes int // tests lower it; 0: by the rule

	in      Input // Records is the part that is not yet opened
	next    int64 // the first offset that no chunk has covered
	aborted aborted
	open    openBatch
	scratch []byte // decompressed records
	decoder decoder
	encoder Encoder

	// Of the present chunk:
	chunk   Chunk
	sources []source
	entries []entry
	keyless bool    // some entry may lack a key
	order   []int32 // indexes of entries, by bucket
	ends    []int32 // by bucket: where its part of order ends
}

// openBatch is the batch that is being decoded; batch is nil between two.
type openBatch struct {
	batch   batch
	header  header
	records []byte // uncompressed, and not yet decoded
	left    int32  // their number
	last    int64  // offset of the record before them
	aborted bool
}

// source is the part of a batch that lies in the chunk.
type source struct {
	header  header
	records []byte
	aborted bool
}

// entry is a record of the chunk.
type entry struct {
	offset, timestamp int64
	start, end        int32  // in the records of its source
	hash              uint32 // bucket, or slot under the zero Rule
	source            uint16
	body              uint8 // where the key begins, from start
}

// Begin starts on a record set. With the zero Input it releases the one before.
func (s *Splitter) Begin(in Input) {
	if in.MaxBatch == 0 {
		in.MaxBatch = MaxBatchBytes
	}
	if limit := int(processLimit.Load()); limit > 0 {
		in.MaxBatch = min(in.MaxBatch, limit)
	}
	s.in = in
	s.next = 0
	s.open = openBatch{}
	s.aborted.reset(in.Aborted)
	s.forget()
}

func (s *Splitter) forget() {
	clear(s.sources) // they hold the memory of record sets
	s.chunk = Chunk{Aborted: -1}
	s.sources = s.sources[:0]
	s.entries, s.keyless = s.entries[:0], false
	if s.open.batch == nil {
		s.scratch = s.scratch[:0]
	}
	s.encoder.Reset(Encoding{})
}

// Next decodes the next chunk, which the other methods then work on.
//
// The error is an [*Error], and says which batch cannot be split. The batches before it are in the chunk.
func (s *Splitter) Next() (Chunk, error) {
	s.forget()
	c := &s.chunk
	c.First, c.Next = s.next, s.next
	limit := s.chunkBytes
	if limit == 0 {
		limit = min(max(int(s.in.Rule.Factor)*mergeBytes, minChunkBytes), maxChunkBytes)
	}
	var failed error
	for c.Plain < limit && len(s.entries) < maxChunkRecords && !c.Partial {
		if s.open.batch == nil {
			if opened, err := s.openNext(); err != nil {
				failed = errorAt(s.in.Records, err)
				break
			} else if !opened {
				break
			}
		}
		if err := s.decode(); err != nil {
			failed = errorAt(s.open.batch, err)
			s.open = openBatch{}
			s.in.Records = nil
			break
		}
	}
	if c.Next <= c.First {
		c.First = c.Next
	}
	s.next = c.Next
	s.sortByBucket()
	return *c, failed
}

// openNext opens the next batch; false if there is none, or if it belongs to the next chunk.
func (s *Splitter) openNext() (bool, error) {
	c := &s.chunk
	b, err := firstBatch(s.in.Records)
	if b == nil {
		return false, err
	}
	empty := c.Next == c.First
	switch {
	case b.base() < c.Next:
		return false, errors.New("its offsets lie before those of the batch in front of it")
	case !empty && b.last()-c.First > math.MaxInt32: // an Index counts offsets in 32 bits
		return false, nil
	}
	skipped, err := s.aborted.skips(b)
	if err != nil {
		return false, err
	}
	open := openBatch{batch: b, header: b.header(), last: b.base()}
	if skipped && !b.has(control) {
		c.Aborted = b.last()
		open.aborted = true
		skipped = !s.in.KeepAborted
	}
	if !skipped && b.count() > 0 {
		open.records, err = s.decompress(b, empty)
		if errors.Is(err, errNoSpace) {
			return false, nil
		} else if err != nil {
			return false, err
		}
		open.left, open.header.shrunk = b.count(), len(open.records) > len(b)+len(b)/4
	}
	if empty {
		c.First = b.base()
	}
	s.open, s.in.Records = open, s.in.Records[len(b):]
	return true, nil
}

// decode adds the records of the open batch to the chunk, or as many of a large one as fit. After an error it has added none.
func (s *Splitter) decode() error {
	c := &s.chunk
	o := &s.open
	before := len(s.entries)
	base := o.header.base
	last := o.batch.last()
	index := uint16(len(s.sources))
	at, size := 0, 0
	for ; o.left > 0; o.left-- {
		r, err := next(o.records[at:])
		offset := base + r.delta
		switch {
		case err != nil:
		case r.delta < 0 || r.delta > last-base:
			err = errors.New("a record lies outside of its offsets")
		case offset < o.last:
			err = errors.New("the offsets of its records descend")
		}
		if err != nil {
			s.entries = s.entries[:before]
			return err
		}
		c.Partial = (size >= maxChunkBytes || len(s.entries)-before >= maxChunkRecords) && offset > o.last
		if c.Partial {
			break
		}
		if offset >= s.in.LogStart {
			s.entries = append(s.entries, entry{
				offset: offset, timestamp: o.header.baseTime + r.timeDelta, start: int32(at), end: int32(at + r.size),
				hash: s.hash(r.key, offset), source: index, body: uint8(r.body),
			})
			size += r.size
			s.keyless = s.keyless || r.key == nil
		}
		at, o.last = at+r.size, offset
	}
	if !c.Partial && at < len(o.records) {
		s.entries = s.entries[:before]
		return errors.New("there is more after its last record")
	}
	if size > 0 {
		s.sources = append(s.sources, source{o.header, o.records[:at], o.aborted})
	}
	c.Plain, c.Epoch = c.Plain+size, o.header.epoch
	if c.Partial {
		c.Next, o.records = o.last+1, o.records[at:]
		return nil
	}
	c.Next = last + 1
	c.Batches++
	c.Stored += len(o.batch)
	c.Largest = max(c.Largest, len(o.batch))
	*o = openBatch{}
	return nil
}

func (s *Splitter) hash(key []byte, offset int64) uint32 {
	if s.in.Rule.Factor == 0 {
		return keyrange.Slot(key, offset)
	}
	hash := fetch.KeyHash(key)
	if hash >= 0 && uint32(hash)%uint32(s.in.Rule.Partitions) != uint32(s.in.Partition) {
		s.chunk.Misplaced = true
	}
	return uint32(s.in.Rule.BucketOfHash(hash, offset))
}

// Bounds on the uncompressed records of one batch, in bytes.
const (
	// ScratchBytes is the most that a Splitter decompresses into its own memory.
	ScratchBytes = 8 << 20
	// MaxBatchBytes leaves room for producers that raise their limit, a megabyte by default, and keeps a few hostile bytes from taking all
	// memory.
	MaxBatchBytes = 256 << 20

	firstScratchBytes = 128 << 10
)

// processLimit is the bound of [LimitBatches]; 0: none.
var processLimit atomic.Int64

// LimitBatches lowers [Input.MaxBatch] for all splitters, down to [ScratchBytes], until the result is called. Like the limit on memory
// from which it follows, it belongs to the process.
func LimitBatches(bytes int64) (restore func()) {
	before := processLimit.Swap(min(max(bytes, ScratchBytes), MaxBatchBytes))
	return func() { processLimit.Store(before) }
}

// decompress returns the records of a batch. Their size is not known beforehand, so it tries larger and larger buffers. A batch that
// needs more than the rest of the scratch buffer must come first in its chunk; otherwise the error is errNoSpace.
func (s *Splitter) decompress(b batch, first bool) ([]byte, error) {
	src, with := []byte(b[headerSize:]), b.codec()
	if with == codecNone && len(src) <= s.in.MaxBatch {
		return src, nil
	}
	tooLarge := func() error { return fmt.Errorf("%w of %d MiB", ErrTooLarge, s.in.MaxBatch>>20) }
	known := func() bool { return s.in.TooLarge != nil && s.in.TooLarge(b.base(), b.crc()) }
	if with == codecNone || known() {
		return nil, tooLarge()
	}
	for buffer, size := s.scratch, cap(s.scratch); ; {
		out, err := s.decoder.decompress(buffer, src, with)
		switch {
		case err == nil:
			if size <= ScratchBytes {
				s.scratch = s.scratch[:len(out)]
			}
			return out[len(buffer):], nil
		case !errors.Is(err, errNoSpace):
			return nil, fmt.Errorf("its records, compressed with %v: %w", with, err)
		case size < ScratchBytes: // the records of earlier batches stay in the old buffer
			size = max(4*size, firstScratchBytes)
			s.scratch = make([]byte, 0, size)
			buffer = s.scratch
		case !first:
			return nil, err
		case size >= s.in.MaxBatch || known(): // another splitter may have found it out meanwhile
			return nil, tooLarge()
		case s.in.Borrow == nil:
			size = min(4*size, s.in.MaxBatch)
			buffer = make([]byte, 0, size+zstdSlack)
		default:
			size = min(4*size, s.in.MaxBatch)
			buffer = s.in.Borrow(size + zstdSlack)
		}
	}
}
