package summary

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec"
)

// CopyKey is the key under which the materialised copy has the image.
var CopyKey = []byte{6}

// IsRecord reports whether a record is an image of the summaries, in any format.
func IsRecord(record []byte) bool { return len(record) > 1 && record[1] == codec.KindSummaries }

// Append appends the byte form of an image to dst; the same bytes are its record and its value in the materialised copy.
func Append(dst []byte, im *Image) []byte {
	dst = im.appendHeader(slices.Grow(dst, im.Size()))
	for _, s := range im.Summaries {
		dst = s.appendHeader(dst)
		for i := range s.Buckets {
			dst = s.Buckets[i].append(dst)
		}
	}
	return dst
}

// scratchBytes holds any usual header or bucket, so that sizes are found without an allocation.
const scratchBytes = 512

// Size returns the bytes of the image's byte form.
func (im *Image) Size() int {
	n := len(im.appendHeader(make([]byte, 0, scratchBytes)))
	for _, s := range im.Summaries {
		n += s.Size()
	}
	return n
}

// Size returns how many bytes the summary takes in the byte form of an image.
func (s *Summary) Size() int {
	scratch := make([]byte, 0, scratchBytes)
	n := len(s.appendHeader(scratch))
	for i := range s.Buckets {
		n += len(s.Buckets[i].append(scratch))
	}
	return n
}

func (im *Image) appendHeader(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, codec.Format, codec.KindSummaries), im.Sequence)
	return binary.AppendUvarint(dst, uint64(len(im.Summaries)))
}

// The flag bits of a key. Only an application's record of cluster version 2 can cause the second.
const flagCommitted, flagKeylessFirst = 1, 2

func (k *Key) flags() (flags byte) {
	if k.Committed {
		flags |= flagCommitted
	}
	if k.Rule.KeylessFirst {
		flags |= flagKeylessFirst
	}
	return flags
}

// appendHeader appends all of a summary that comes before its buckets.
func (s *Summary) appendHeader(dst []byte) []byte {
	dst = append(append(codec.AppendString(dst, s.Topic), s.TopicID[:]...), s.flags())
	for _, n := range []int32{s.Partition, s.Rule.Partitions, s.Epoch, s.BatchEpoch} {
		dst = codec.AppendVarint(dst, int64(n))
	}
	dst = appendDistances(dst, s.LogStart, s.AbortedEnd, s.AbortsBelow, int64(len(s.Read)))
	at := int64(0)
	for _, read := range s.Read {
		dst, at = appendDistances(dst, read.From-at, read.To-read.From), read.To
	}
	return binary.AppendUvarint(dst, uint64(len(s.Buckets)))
}

func (s *Bucket) append(dst []byte) []byte {
	dst, at := appendDistances(dst, s.From, int64(len(s.Runs))), int64(0)
	for _, r := range s.Runs {
		dst, at = appendDistances(dst, r.First-at, r.Last-r.First, r.Gap), r.Last+1
	}
	return dst
}

func appendDistances(dst []byte, distances ...int64) []byte {
	for _, d := range distances {
		dst = binary.AppendUvarint(dst, uint64(d))
	}
	return dst
}

// The least that the parts of an image take, in bytes.
const (
	summaryBytes = 1 + 16 + 10
	spanBytes    = 2
	bucketBytes  = 2
	runBytes     = 3
)

// Decode is the inverse of [Append]. An error wraps [codec.ErrFormat], or is about damaged bytes.
func Decode(b []byte) (*Image, error) {
	r := codec.Reader{Src: b}
	if f := r.Byte(); r.Err == nil && f != codec.Format {
		return nil, fmt.Errorf("%w: format %d, known is %d", codec.ErrFormat, f, codec.Format)
	}
	if kind := r.Byte(); r.Err == nil && kind != codec.KindSummaries {
		return nil, fmt.Errorf("a record of kind %d has no summaries", kind)
	}
	im := &Image{Sequence: r.Uvarint()}
	for n := r.Count(summaryBytes); n > 0 && r.Err == nil; n-- {
		s := readSummary(&r)
		if last := len(im.Summaries) - 1; last >= 0 && compareKeys(&im.Summaries[last].Key, &s.Key) >= 0 {
			r.Fail(codec.ErrRange)
		}
		im.Summaries = append(im.Summaries, s)
	}
	if r.Err == nil && len(r.Src) > 0 {
		r.Err = codec.ErrTrailing
	}
	if r.Err != nil {
		return nil, fmt.Errorf("a record of the summaries of %d bytes: %w", len(b), r.Err)
	}
	return im, nil
}

func readSummary(r *codec.Reader) *Summary {
	s := new(Summary)
	s.Topic, s.TopicID = r.Name(), r.ID()
	flags := r.Byte()
	s.Committed, s.Rule.KeylessFirst = flags&flagCommitted != 0, flags&flagKeylessFirst != 0
	s.Partition, s.Rule.Partitions, s.Epoch, s.BatchEpoch = r.Int32(), r.Int32(), r.Int32(), r.Int32()
	s.LogStart, s.AbortedEnd, s.AbortsBelow = readOffset(r, 0), readOffset(r, 0), readOffset(r, 0)
	at := int64(0)
	for range r.Count(spanBytes) {
		from := readOffset(r, at)
		at = readOffset(r, from)
		s.Read = append(s.Read, Span{from, at})
	}
	s.Buckets = make([]Bucket, r.Count(bucketBytes))
	s.Rule.Factor = int32(len(s.Buckets))
	for i := range s.Buckets {
		bucket := &s.Buckets[i]
		bucket.From, at = readOffset(r, 0), 0
		for range r.Count(runBytes) {
			first := readOffset(r, at)
			last := readOffset(r, first)
			bucket.Runs, at = append(bucket.Runs, Run{first, last, readOffset(r, 0)}), last+1
		}
	}
	if flags != s.flags() || s.Partition < 0 || len(s.Buckets) == 0 {
		r.Fail(codec.ErrRange)
	}
	return s
}

// readOffset reads the distance from an offset to the next one. The result can be incremented.
func readOffset(r *codec.Reader, from int64) int64 {
	d := r.Uvarint()
	if d >= uint64(math.MaxInt64-from) {
		r.Fail(codec.ErrRange)
		return 0
	}
	return from + int64(d)
}
