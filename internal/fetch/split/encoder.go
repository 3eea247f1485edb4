package split

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"math/bits"
)

const (
	// mergeBytes is the size up to which records are merged into one batch: the window of lz4, snappy and gzip is no larger, and a client
	// receives a whole batch for any offset in it.
	mergeBytes = 64 << 10
	// minCompressBytes is the size below which records hardly shrink, while each use of a codec has a fixed cost.
	minCompressBytes = 2 << 10
	// largeRecordBytes is the size above which a record is not copied, and keeps its codec under any [Encoding]: otherwise it
	// might exceed the limits of a client that fit the topic.
	largeRecordBytes = 256 << 10
)

// Encoding says which batches are sent otherwise than they were compressed in Kafka.
type Encoding struct {
	Uncompressed Codecs // the client lacks them
	SaveCPU      bool   // all but large records are uncompressed
	// LZ4 replaces zstd and gzip, which take three times as long to encode, unless the client lacks it or the record is large.
	LZ4 bool
}

// Output is encoded batches.
type Output struct {
	Pieces  [][]byte // the batches one after another, as a Fetch response carries them; none is without records
	Batches []Batch
}

// Batch is a batch of an [Output].
type Batch struct {
	First, Last int64 // offsets of its first and last record
	End         int32 // in the bytes of all pieces; it begins where the one before ends
}

// Size returns the bytes of all pieces.
func (o Output) Size() int {
	if len(o.Batches) == 0 {
		return 0
	}
	return int(o.Batches[len(o.Batches)-1].End)
}

// Encoder merges records into batches. The zero value is ready. It reuses its memory, and is for one goroutine at a time.
type Encoder struct {
	how        Encoding
	compressor compressor
	done       Output
	out        []byte
	mark       int    // out from here on is in no piece yet
	packed     []byte // the compressed records of one batch
	joined     []byte // a record that lay in two pieces
	picked     []int  // see Index.pick
	touched    byte   // see Index.touch

	// Of the open batch:
	header header
	from   *header // of the last record's source
	start  int     // in out
	count  int32
	last   int64
}

// Reset begins a new output, and ends the validity of the one before.
func (e *Encoder) Reset(how Encoding) {
	clear(e.done.Pieces)
	e.how = how
	e.done = Output{e.done.Pieces[:0], e.done.Batches[:0]}
	e.out = e.out[:0]
	e.mark = 0
	e.from = nil
	e.count = 0
}

// Finish returns the output.
func (e *Encoder) Finish() Output {
	e.flush()
	e.endPiece()
	return e.done
}

func (e *Encoder) endPiece() {
	if len(e.out) > e.mark {
		e.done.Pieces, e.mark = append(e.done.Pieces, e.out[e.mark:]), len(e.out)
	}
}

// add appends a record whose key begins at the index body. Offsets do not descend.
func (e *Encoder) add(from *header, offset, timestamp int64, record []byte, body int) {
	large := len(record) > largeRecordBytes
	if e.count > 0 && (large || !e.continues(from, offset, timestamp, len(record))) {
		e.flush()
	}
	h := &e.header
	if e.count == 0 {
		*h, e.start = *from, len(e.out)
		h.base, h.baseTime = offset, timestamp
		if h.attributes&logAppendTime == 0 {
			h.maxTime = timestamp
		}
		e.out = append(e.out, make([]byte, headerSize)...)
	} else if from != e.from {
		h.shrunk = h.shrunk || from.shrunk
		if h.producer != from.producer || h.producerEpoch != from.producerEpoch {
			h.producer, h.producerEpoch = -1, -1
		}
	}
	if h.attributes&logAppendTime == 0 {
		h.maxTime = max(h.maxTime, timestamp)
	}
	e.from = from
	e.count++
	e.last = offset
	e.out = appendPrefix(e.out, timestamp-h.baseTime, offset-h.base, len(record)-body)
	if large {
		e.flushLarge(record, body)
		return
	}
	e.out = append(e.out, record[body:]...)
}

// continues reports whether a record can join the open batch. Some clients read both deltas into 32 bits.
func (e *Encoder) continues(from *header, offset, timestamp int64, size int) bool {
	h := &e.header
	if elapsed := timestamp - h.baseTime; elapsed != int64(int32(elapsed)) || offset-h.base > math.MaxInt32 {
		return false
	}
	if len(e.out)-e.start-headerSize+size > mergeBytes && offset > e.last {
		return false
	}
	return from == e.from || from.epoch == h.epoch && from.attributes == h.attributes &&
		(h.attributes&logAppendTime == 0 || from.maxTime == h.maxTime) && // the timestamp of all its records
		(h.attributes&transactional == 0 || from.producer == h.producer && from.producerEpoch == h.producerEpoch)
}

// appendPrefix appends a record up to its key: length, attributes, of which none is in use, and the deltas.
func appendPrefix(dst []byte, timeDelta, offsetDelta int64, bodySize int) []byte {
	dst = append(binary.AppendVarint(dst, int64(1+varintSize(timeDelta)+varintSize(offsetDelta)+bodySize)), 0)
	return binary.AppendVarint(binary.AppendVarint(dst, timeDelta), offsetDelta)
}

func varintSize(n int64) int { return (bits.Len64(uint64(n<<1^n>>63)|1) + 6) / 7 }

// codecFor returns the codec for the open batch.
func (e *Encoder) codecFor(size int) codec {
	with := codec(e.header.attributes & codecMask)
	if e.how.LZ4 && (with == codecZstd || with == codecGzip) && e.how.Uncompressed&LZ4 == 0 && size <= largeRecordBytes {
		with = codecLZ4
	}
	if !e.header.shrunk || e.how.Uncompressed&(1<<with) != 0 || size < minCompressBytes || e.how.SaveCPU && size <= largeRecordBytes {
		return codecNone
	}
	return with
}

// flush ends the open batch.
func (e *Encoder) flush() {
	if e.count == 0 {
		return
	}
	records := e.out[e.start+headerSize:]
	with := e.codecFor(len(records))
	if with != codecNone {
		var smaller bool
		e.packed, smaller = e.compressor.compress(e.packed[:0], records, with)
		if smaller {
			e.out = append(e.out[:e.start+headerSize], e.packed...)
		} else {
			with = codecNone
		}
	}
	e.seal(with, nil)
}

// flushLarge ends a batch of one record, of which out has the prefix.
func (e *Encoder) flushLarge(record []byte, body int) {
	rest, with := record[body:], e.codecFor(len(record))
	if with != codecNone {
		// The codec needs the record in one piece. A decompressed record is in private memory, and no prefix is shorter than this one.
		prefix := e.out[e.start+headerSize:]
		record = record[body-len(prefix):]
		saved := string(record[:len(prefix)])
		copy(record, prefix)
		if packed, smaller := e.compressor.compress(nil, record, with); smaller {
			e.out, rest = e.out[:e.start+headerSize], packed
		} else {
			with = codecNone
		}
		copy(record, saved)
	}
	e.seal(with, rest)
	e.endPiece()
	e.done.Pieces = append(e.done.Pieces, rest)
}

// seal writes the header of the open batch, whose records are in out and go on in rest.
func (e *Encoder) seal(with codec, rest []byte) {
	b := e.out[e.start:]
	size := len(b) + len(rest)
	e.header.put(b, size, with, int32(e.last-e.header.base), e.count)
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Update(crc32.Checksum(b[attributesAt:], castagnoli), castagnoli, rest))
	e.done.Batches = append(e.done.Batches, Batch{First: e.header.base, Last: e.last, End: int32(e.done.Size() + size)})
	e.count = 0
}
