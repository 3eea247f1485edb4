package consumerproto

import "encoding/binary"

// reader reads from the front of b. Once it has failed it gives zeros.
type reader struct {
	b      []byte
	strict bool // an empty topic name is an error
	failed bool
}

func (r *reader) fail() { r.failed, r.b = true, nil }

func (r *reader) next(n int) []byte {
	if n < 0 || n > len(r.b) {
		r.fail()
		return nil
	}
	out := r.b[:n]
	r.b = r.b[n:]
	return out
}

func (r *reader) int16() int16 {
	if b := r.next(2); b != nil {
		return int16(binary.BigEndian.Uint16(b))
	}
	return 0
}

func (r *reader) int32() int32 {
	if b := r.next(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

func (r *reader) topic() string {
	b := r.next(int(r.int16()))
	if len(b) == 0 && r.strict {
		r.fail()
	}
	return string(b)
}

func (r *reader) nullableBytes() []byte {
	n := r.int32()
	if n == -1 {
		return nil
	}
	return r.next(int(n))
}

// count reads how many elements follow, each of at least size bytes.
func (r *reader) count(most, size int) int {
	n := int(r.int32())
	if n < 0 || n > most || n > len(r.b)/size {
		r.fail()
		return 0
	}
	return n
}

// topics reads a list of names; nil on failure.
func (r *reader) topics(most int) []string {
	var names []string
	for range r.count(most, 2) {
		if names = append(names, r.topic()); r.failed {
			return nil
		}
	}
	return names
}

// partitionSets reads a list of topics with their partitions; nil on failure.
func (r *reader) partitionSets(maxTopics, maxPartitions int) []PartitionSet {
	sets := []PartitionSet{}
	for left := r.count(maxTopics, 6); left > 0 && !r.failed; left-- {
		set := PartitionSet{Topic: r.topic()}
		for range r.count(maxPartitions, 4) {
			set.Partitions = append(set.Partitions, r.int32())
		}
		maxPartitions -= len(set.Partitions)
		sets = append(sets, set)
	}
	if r.failed {
		return nil
	}
	return sets
}
