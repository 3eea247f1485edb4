package protocol

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// frameTag returns the frame in a tagged field, if there is one; it may be empty.
func frameTag(tags *kmsg.Tags) (frame []byte, ok bool) {
	if tags.Len() == 0 {
		return nil, false
	}
	tags.Each(func(key uint32, val []byte) {
		if key == krframe.Tag {
			frame, ok = val, true
		}
	})
	return frame, ok
}

// mayHaveFrame reports whether a partition of a commit has a tagged field, or metadata that may hold a frame.
func mayHaveFrame(p *kmsg.OffsetCommitRequestTopicPartition) bool {
	return p.UnknownTags.Len() > 0 || p.Metadata != nil && strings.HasPrefix(*p.Metadata, krframe.MetadataPrefix)
}

// rangeReader reads the frames of a commit, partition after partition. Its memory is used again for other commits.
type rangeReader struct {
	shared  bool
	ranges  []event.PartitionRanges
	entries []keyrange.CommitRange // of all partitions, as far as one piece of memory goes
	room    []image.RangePartition
	found   bool
	total   int  // ranges of all partitions, those that are refused too
	alien   bool // ranges or room may point to memory of others
	scratch krframe.Commit
}

var rangeReaders = sync.Pool{New: func() any { return new(rangeReader) }}

// maxKeptEntries bounds the memory that a reader keeps: four full partitions.
const maxKeptEntries = 4 * krframe.MaxRanges

func (r *rangeReader) begin(shared bool) {
	r.shared, r.found, r.alien, r.total = shared, false, false, 0
	r.ranges, r.entries = r.ranges[:0], r.entries[:0]
}

// lend returns memory for the record that is made of what was read.
func (r *rangeReader) lend() []image.RangePartition {
	if cap(r.room) < len(r.ranges) {
		r.room = make([]image.RangePartition, 0, len(r.ranges))
	}
	return r.room[:0]
}

// end gives the reader back; what it has read must not be used any more.
func (r *rangeReader) end() {
	if cap(r.entries) > maxKeptEntries || cap(r.ranges) > maxKeptEntries {
		return
	}
	if r.alien {
		clear(r.ranges)
		clear(r.room[:min(len(r.ranges), cap(r.room))])
	}
	r.scratch.Coarse, r.scratch.Loads = nil, nil
	rangeReaders.Put(r)
}

// read reads the frame of one partition: from the tagged field if there is one, or else, in a range group, from the metadata. In other
// groups the metadata is always the client's own.
func (r *rangeReader) read(frame []byte, ok bool, metadata *string) {
	r.ranges = append(r.ranges, event.PartitionRanges{})
	out := &r.ranges[len(r.ranges)-1]
	f := &r.scratch
	var err error
	switch {
	case ok:
		err = krframe.ParseCommitInto(f, frame)
	case r.shared && metadata != nil:
		f, ok, err = krframe.ParseMetadata(*metadata)
	}
	if !ok {
		r.alien = true
		return
	}
	r.found = true
	out.Form = image.CommitFine
	r.alien = r.alien || err != nil || f.Coarse != nil || f.Loads != nil
	if err == nil && f.Coarse == nil {
		if r.total += len(f.Ranges); r.total > krframe.MaxCommitRanges {
			r.alien, err = true, errTooManyRanges
		}
	}
	if err != nil {
		out.Bad = err.Error()
		return
	}
	if c := f.Coarse; c != nil {
		out.Form, out.Worker, out.Applied, out.Position = image.CommitCoarse, c.Worker, keyrange.Lease(c.Applied), c.Position
	} else {
		from := len(r.entries)
		r.entries = append(r.entries, f.Ranges...)
		out.Entries = r.entries[from:len(r.entries):len(r.entries)]
	}
	if len(f.Loads) > 0 {
		out.Loads = slices.Clone(f.Loads)
	}
}

// highestOffset returns the highest offset that a partition of a commit names.
func highestOffset(offset int64, r *event.PartitionRanges) int64 {
	switch r.Form {
	case image.CommitPlain:
		return offset
	case image.CommitCoarse:
		return r.Position.Offset
	case image.CommitFine:
	}
	most := int64(-1)
	for i := range r.Entries {
		most = max(most, r.Entries[i].Position.Offset)
	}
	return most
}

var errTooManyRanges = fmt.Errorf("there are more than %d ranges in one request", krframe.MaxCommitRanges)

// resultFrame encodes the rejected ranges for a partition of the response.
func resultFrame(refused []image.RefusedRange) []byte {
	f := krframe.CommitResult{Refused: make([]krframe.RefusedRange, 0, len(refused))}
	for _, r := range refused {
		f.Refused = append(f.Refused, krframe.RefusedRange{Index: uint16(r.Index), Code: int16(r.Code)})
	}
	return krframe.AppendCommitResult(nil, &f)
}
