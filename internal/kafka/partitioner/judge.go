package partitioner

import "math"

// This file judges whether a topic's producers choose its partitions themselves. A false verdict would take lanes from a group, so it
// rests on keys that no innocent history explains.
//
// For example, a topic has 12 partitions, and a key lies in partition 10. It was written when the topic had 11 or 12 partitions, since none
// is ever removed. It is a stray if no standard partitioner puts it there with either count. So standard producers leave no stray at all,
// however many libraries share the topic, however often it has grown, and however old a producer's metadata is.
//
// A key that was placed otherwise may still fit by chance: in the last of 12 partitions three in ten do, in the last of 2 fifteen in
// sixteen, and in partition 0 all. So the highest partitions say the most, and strays are compared not with the keys, but with the strays
// that chance would leave if all keys were placed otherwise.

const (
	// Partitions is how many partitions with keys count, from the highest.
	Partitions = 16
	// MaxKeys bounds the keys of one partition.
	MaxKeys = 1024

	// A verdict needs minStrays, or one with steadyRecords, so that a few records which were sent by hand do not decide.
	minStrays     = 8
	steadyRecords = 32
	// A verdict needs at least one key in foreignShare to be placed otherwise.
	foreignShare = 4
	// independent counts the hashes that agree only by chance. The two of FNV-1a agree on every second key, and always among 2 partitions.
	independent = 4
	// unlikely is the probability below which a partition count is ruled out.
	unlikely = 1e-6
)

// Keys has the different keys of some records of one partition, as hashes, and counts the records of each. The zero value has none.
type Keys struct{ set map[Hashes]int }

// Add ignores a null key, and an empty one, which librdkafka spreads too.
func (k *Keys) Add(key []byte) {
	if len(key) == 0 || len(k.set) >= MaxKeys {
		return
	}
	if k.set == nil {
		k.set = make(map[Hashes]int)
	}
	k.set[HashesOf(key)]++
}

// Evidence is what the keys of a topic say about its producers.
type Evidence struct {
	Strays   int     // the keys that no standard partitioner explains
	Steady   bool    // one of them has many records
	ByChance float64 // the strays to expect if all keys were placed otherwise
}

// Custom reports whether the keys contradict every standard partitioner.
func (e Evidence) Custom() bool {
	return (e.Strays >= minStrays || e.Steady) && foreignShare*float64(e.Strays) >= e.ByChance
}

// Ample reports whether there are so many keys that more would hardly change [Evidence.Custom].
func (e Evidence) Ample() bool { return e.ByChance >= foreignShare*minStrays }

// Judge takes the keys of each partition of a topic. The partitions from written on have never had a record.
func Judge(partitions []Keys, written int32) (e Evidence) {
	var judged []int32
	keys := 0
	for p := written - 1; p >= 0 && len(judged) < Partitions; p-- {
		if n := len(partitions[p].set); n > 0 {
			judged, keys = append(judged, p), keys+n
		}
	}
	if keys == 0 {
		return e
	}
	// With a higher count than most, a share of the keys that could decide the verdict would have reached the unwritten partitions.
	most := int32(min(float64(len(partitions)), float64(written)*math.Pow(unlikely, -foreignShare/float64(keys))))
	for _, p := range judged {
		e.ByChance += float64(len(partitions[p].set)) * math.Pow(float64(p)/float64(most), independent)
		for h, records := range partitions[p].set {
			if !h.explains(p, most) {
				e.Strays++
				e.Steady = e.Steady || records >= steadyRecords
			}
		}
	}
	return e
}

// explains reports whether any partitioner puts the key into a partition, with any count up to most.
func (h Hashes) explains(partition, most int32) bool {
	for partitions := most; partitions > partition; partitions-- {
		for by := range count {
			if h.Partition(by, partitions) == partition {
				return true
			}
		}
	}
	return false
}
