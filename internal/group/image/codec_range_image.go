package image

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/keyrange"
)

// The flag bit of the key ranges of a GroupImage.
const flagActive = 1

// flagReturning is the flag bit of a drain.
const flagReturning = 1

const (
	minPartitionImageBytes = 12 // partition, 4 of the frontier, 4 of the ownership, drains, low since, plain at
	minDrainBytes          = 7  // flags, lo, hi, worker, lease, since, until
)

func appendRangeImage(dst []byte, s *RangeImage) []byte {
	flags := byte(0)
	if s.Active {
		flags |= flagActive
	}
	dst = append(dst, flags)
	dst = codec.AppendVarint(dst, int64(s.Generation))
	dst = binary.AppendUvarint(dst, uint64(s.Clock))
	dst = binary.AppendUvarint(dst, uint64(s.NextWorker))
	dst = appendRangeMembers(dst, s.Members)
	topics := 0
	for i := range s.Partitions {
		if i == 0 || !sameTopic(s.Partitions[i-1], s.Partitions[i]) {
			topics++
		}
	}
	dst = binary.AppendUvarint(dst, uint64(topics))
	for from := 0; from < len(s.Partitions); {
		to := from + 1
		for to < len(s.Partitions) && sameTopic(s.Partitions[from], s.Partitions[to]) {
			to++
		}
		dst = appendTopic(dst, s.Partitions[from].Topic, s.Partitions[from].ID)
		dst = binary.AppendUvarint(dst, uint64(to-from))
		next, time := int64(0), int64(0)
		for _, p := range s.Partitions[from:to] {
			dst = codec.AppendVarint(dst, int64(p.Partition)-next)
			next = int64(p.Partition) + 1
			dst = p.Frontier.Append(dst)
			dst = p.Owners.Append(dst)
			dst = appendDrains(dst, p.Drains)
			dst = codec.AppendVarint(dst, p.LowSince-time) // may overflow, which decoding undoes
			time = p.LowSince
			dst = codec.AppendVarint(dst, p.PlainAt+1)
		}
		from = to
	}
	return dst
}

func sameTopic(a, b *PartitionImage) bool { return a.Topic == b.Topic && a.ID == b.ID }

func appendDrains(dst []byte, drains []DrainImage) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(drains)))
	var slots rangeCoder
	time := int64(0)
	for i := range drains {
		d := &drains[i]
		flags := byte(0)
		if d.Returning {
			flags |= flagReturning
		}
		dst = append(dst, flags)
		dst = slots.append(dst, d.Range)
		dst = binary.AppendUvarint(dst, uint64(d.Worker))
		dst = slots.appendLease(dst, d.Lease)
		dst = codec.AppendVarint(dst, d.Since-time) // may overflow, which decoding undoes
		time = d.Since
		dst = codec.AppendVarint(dst, d.Until+1)
	}
	return dst
}

func readRangeImage(r *reader) *RangeImage {
	flags := r.Byte()
	if flags&^flagActive != 0 {
		r.Fail(codec.ErrRange)
	}
	s := &RangeImage{Active: flags&flagActive != 0}
	s.Generation = r.Int32()
	s.Clock = keyrange.Lease(r.Uvarint())
	s.NextWorker = keyrange.Worker(r.uint32())
	s.Members = readRangeMembers(r)
	for range r.Count(minTopicBytes) {
		name, id := readTopic(r)
		next, time := int64(0), int64(0)
		for range r.Count(minPartitionImageBytes) {
			if r.Err != nil {
				return s
			}
			p := &PartitionImage{Topic: name, ID: id, Partition: r.near(next)}
			next = int64(p.Partition) + 1
			r.frontier(&p.Frontier)
			r.ownership(&p.Owners)
			p.Drains = readDrains(r)
			p.LowSince = time + r.Varint()
			time = p.LowSince
			p.PlainAt = r.Varint() - 1
			s.Partitions = append(s.Partitions, p)
		}
	}
	return s
}

func readDrains(r *reader) []DrainImage {
	n := r.Count(minDrainBytes)
	if n == 0 {
		return nil
	}
	drains := make([]DrainImage, n)
	var slots rangeCoder
	time := int64(0)
	for i := range drains {
		d := &drains[i]
		flags := r.Byte()
		if flags&^flagReturning != 0 {
			r.Fail(codec.ErrRange)
		}
		d.Returning = flags&flagReturning != 0
		d.Range = slots.read(r)
		d.Worker = keyrange.Worker(r.uint32())
		d.Lease = slots.readLease(r)
		d.Since = time + r.Varint()
		time = d.Since
		d.Until = r.Varint() - 1
	}
	return drains
}

func (r *reader) frontier(f *keyrange.Frontier) {
	var err error
	if r.Err == nil {
		*f, r.Src, err = keyrange.DecodeFrontier(r.Src, math.MaxInt32)
		r.failDecoding(err)
	}
}

func (r *reader) ownership(o *keyrange.Ownership) {
	var err error
	if r.Err == nil {
		*o, r.Src, err = keyrange.DecodeOwnership(r.Src, math.MaxInt32)
		r.failDecoding(err)
	}
}

func (r *reader) failDecoding(err error) {
	if err != nil {
		r.Fail(fmt.Errorf("a partition: %w", err))
	}
}
