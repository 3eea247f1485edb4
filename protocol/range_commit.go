package protocol

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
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

// rangeReader reads the frames of one commit, partition after partition.
type rangeReader struct {
	inRangeGroup bool
	ranges       []event.PartitionRanges
	found        bool // some partition has a frame
	total        int  // ranges of all partitions, including rejected ones
}

// read reads the frame of one partition: from the tagged field if there is one, or else, in a range group, from the metadata. In other
// groups the metadata is always the client's own.
func (r *rangeReader) read(frame []byte, ok bool, metadata *string) {
	r.ranges = append(r.ranges, event.PartitionRanges{})
	out := &r.ranges[len(r.ranges)-1]
	var f *krframe.Commit
	var err error
	switch {
	case ok:
		f, err = krframe.ParseCommit(frame)
	case r.inRangeGroup && metadata != nil:
		f, ok, err = krframe.ParseMetadata(*metadata)
	}
	if !ok {
		return
	}
	r.found = true
	out.Form = image.CommitFine
	if err == nil && f.Coarse == nil {
		r.total += len(f.Ranges)
		if r.total > krframe.MaxCommitRanges {
			err = errTooManyRanges
		}
	}
	if err != nil {
		out.Bad = err.Error()
		return
	}
	if c := f.Coarse; c != nil {
		out.Form = image.CommitCoarse
		out.Worker = c.Worker
		out.Applied = keyrange.Lease(c.Applied)
		out.Position = c.Position
	} else {
		out.Entries = f.Ranges
	}
	out.Loads = f.Loads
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
