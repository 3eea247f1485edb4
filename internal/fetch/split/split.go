package split

import "errors"

const (
	// wellCompressed is how many times larger the records of a batch are than what came over the network, from which on the shares
	// are compressed again. Below it, the copies cost less than the compression.
	wellCompressed = 4
	// largePart is the size in bytes above which a part must not be larger than the whole batch was in Kafka: a client whose limits
	// fit the topic's batches could never receive it.
	largePart = 256 << 10
	// portion is how many bytes of records Next divides at a time, and the rest of the batch that goes over it: little enough to stay in
	// the processor's cache between decompression and copy.
	portion = 512 << 10
	// maxKept is how many bytes a buffer of a Splitter may have that is used again.
	maxKept = 16 << 20
)

// Chunk is what Next made of some batches.
type Chunk struct {
	// First is the base offset of the first batch, and Next is one more than the last offset of the last: what there is between them
	// was split, left out as control or aborted batches, or is a hole in the log. They are equal if there was no whole batch.
	First, Next int64
	// Transactional tells whether there were batches of transactions, control batches among them. If not, readers of both isolation
	// levels see the same.
	Transactional bool
	// Aborted is the last offset of what was left out of aborted transactions; -1: nothing was.
	Aborted int64
	// Epoch is the leader epoch under which the last batch was written.
	Epoch int32
	// Batches and Bytes count the batches that were consumed, as they lie in the record set.
	Batches, Bytes int
	Shares         []Share // by sub-index
}

// Share is what belongs to one sub-index.
type Share struct {
	Bytes   []byte  // batches one after another, as a Fetch answer carries them; none is without records
	Batches []Batch // where they lie in Bytes
}

// Batch is a batch of a share.
type Batch struct {
	End int32 // where it ends in Bytes; it begins where the one before ends
	Gap int32 // the largest number of offsets between two successive records of this share in it
	// First and Last are the offsets of the first and the last record of this share in it.
	First, Last int64
}

// Splitter divides record batches among the shares of a real partition. It reuses its memory, and is for one goroutine at a time.
type Splitter struct {
	partitions, factor int32
	portion            int // or less in tests
	codecs             *codecs

	set     []byte // what Next has not divided yet
	next    int64  // the least base offset that the next batch may have
	start   int64  // the log start offset
	aborted aborted

	// Of the portion at hand:
	batches []source
	parts   []part  // in the order of the batches
	runs    []run   // in the order of the records
	size    int     // bytes of uncompressed records
	plain   []byte  // decompressed records
	packed  []byte  // parts that were compressed again
	part    []int32 // by sub-index: which part the batch at hand has for it, counted from 1; all zero between two batches
}

// source is a batch that is divided.
type source struct {
	records     []byte // uncompressed; nil where the parts are packed
	parts, runs int    // where its own end
}

// part is what a share gets of a batch.
type part struct {
	of     batch // the source of the header
	sub    int32
	count  int32 // records
	gap    int32 // see Batch
	first  int64 // offset of the first record
	last   int64 // offset of the last record
	size   int   // bytes of records
	at     int   // where the next run goes
	codec  codec
	packed []byte // its records, where they were compressed again
}

// run is records of one part that follow one another in the batch.
type run struct {
	part int32
	size int32
}

// New returns a Splitter for a topic with so many real partitions, and for views that show it with factor times as many.
func New(partitions, factor int32) *Splitter {
	return &Splitter{
		partitions: partitions,
		factor:     factor,
		portion:    portion,
		codecs:     &codecs{most: maxRecords},
		part:       make([]int32, factor),
	}
}

// Begin hands in a record set, which [Splitter.Next] divides: batches of magic 2 one after another, as a Fetch answer has them. The last
// one may be cut off and is then left out, as are control batches and the records of the aborted transactions. aborted is what Kafka
// lists in the same answer for read_committed, in any order. Records below logStart are left out too: Kafka sends the batch
// whole in which the log starts. The records must not change until the last Next.
func (s *Splitter) Begin(records []byte, aborted []Aborted, logStart int64) {
	s.set, s.next, s.start = records, 0, logStart
	s.aborted.reset(aborted)
}

// Next divides the next batches of the record set. The shares lie in the memory that place returns for them, which is asked once for
// all of them, or not at all if there are no records. After the last whole batch the Chunk is empty.
//
// The error is an [*Error], and says which batch cannot be split. The batches before it are in the Chunk.
func (s *Splitter) Next(place func(size int) []byte) (Chunk, error) {
	defer s.reset()
	c := Chunk{Aborted: -1}
	var failed error
	for first := true; s.size < s.portion; first = false {
		b, err := cut(s.set)
		if err == nil && b == nil {
			break
		}
		if err == nil && b.base() < s.next {
			err = errors.New("its offsets lie before those of the batch in front of it")
		}
		var skipped bool
		if err == nil {
			skipped, err = s.aborted.skips(b)
		}
		if err == nil && !skipped {
			err = s.divide(b)
		}
		if err != nil {
			failed = &Error{Base: baseOffset(s.set), Err: err}
			break
		}
		if first {
			c.First = b.base()
		}
		c.Next, c.Epoch = b.last()+1, b.epoch()
		c.Batches, c.Bytes = c.Batches+1, c.Bytes+len(b)
		if skipped && !b.has(control) {
			c.Aborted = b.last()
		}
		c.Transactional = c.Transactional || b.has(transactional|control)
		s.set, s.next = s.set[len(b):], c.Next
	}
	c.Shares = s.write(place)
	return c, failed
}

// reset forgets the portion at hand, and lets go of its memory if it was very large.
func (s *Splitter) reset() {
	keep := func(b []byte) []byte {
		if cap(b) > maxKept {
			return nil
		}
		return b[:0]
	}
	s.plain, s.packed = keep(s.plain), keep(s.packed)
	clear(s.batches) // they hold the memory of record sets
	clear(s.parts)
	s.batches, s.parts, s.runs, s.size = s.batches[:0], s.parts[:0], s.runs[:0], 0
}
