package view

import "iter"

// Begin is the offset at which a moved group resumes in one partition.
type Begin struct {
	Offset int64 // -1: none of the source partitions has a committed offset
	From   int32 // the old partition that gave the offset; -1: the log start, because an old partition has no offset or there is none
}

// Begins returns where a group that has read from resumes in each partition of to. Both are views of one topic, or the topic as [Whole]
// gives it. starts has the log start of each real partition that to shows; committed returns -1 where the group has no offset.
//
// The lowest offset of a partition's [Sources] loses nothing; with a single source, nothing is repeated either. A real partition that from
// does not show yet has not been read, and begins at its start.
func Begins(from, to *View, starts []int64, committed func(partition int32) int64) []Begin {
	reads := false
	for u := int32(0); u < from.Size() && !reads; u++ {
		reads = committed(u) >= 0
	}
	begins := make([]Begin, to.Size())
	for v := range to.Size() {
		partition, bucket := to.Real(v), to.Bucket(v).Index
		if n := classes(from, to, partition); bucket >= n {
			begins[v] = begins[to.Virtual(partition, bucket%n)] // it has the same sources, and a lower number
			continue
		}
		least, missing := Begin{-1, -1}, false
		for u := range Sources(from, to, v) {
			switch at := committed(u); {
			case at < 0:
				missing = true
			case least.From < 0 || at < least.Offset:
				least = Begin{at, u}
			}
		}
		if missing && least.From >= 0 || reads && partition >= from.RealPartitions() {
			least = Begin{starts[partition], -1}
		}
		begins[v] = least
	}
	return begins
}

// Sources yields, in ascending order, the partitions of from that may have records of a partition of to. There are none if from does not
// show its real partition.
func Sources(from, to *View, partition int32) iter.Seq[int32] {
	return func(yield func(int32) bool) {
		p := to.Real(partition)
		if p >= from.RealPartitions() {
			return
		}
		n := classes(from, to, p)
		for bucket := to.Bucket(partition).Index % n; bucket < from.RuleOf(p).Factor; bucket += n {
			if !yield(from.Virtual(p, bucket)) {
				return
			}
		}
	}
}

// classes returns the modulus under which two buckets of a real partition, one of each view, are congruent if they share records. Rules for
// different partition counts use different parts of the hash, so any two of their buckets may share records.
func classes(from, to *View, partition int32) int32 {
	if partition >= from.RealPartitions() {
		return 1
	}
	a, b := from.RuleOf(partition), to.RuleOf(partition)
	if a.Partitions != b.Partitions || a.KeylessFirst != b.KeylessFirst {
		return 1
	}
	return Classes(a.Factor, b.Factor)
}

// Classes returns the greatest common divisor of two partition counts. If one hash is taken modulo either count, two partitions share
// records exactly when their numbers are congruent modulo that divisor. This does not hold for a view that has grown: see [Sources].
func Classes(from, to int32) int32 {
	for to != 0 {
		from, to = to, from%to
	}
	return from
}
