package view

// Begin is where a group that moves over goes on in one partition.
type Begin struct {
	Offset int64 // -1: the group has committed nothing that concerns the partition
	From   int32 // the old partition that gave the offset; -1: the log start, because an old partition has no offset
}

// Begins returns where a group goes on in each new partition when its partition count changes from from to to. Both are counts
// of the topic or of a view of it. starts has the log starts of the real partitions; committed returns -1 where the group has no
// offset.
//
// The records of a partition were in those partitions of the old division whose numbers leave the same remainder by the greatest common
// divisor of both sizes. The least offset of these loses nothing; where the old division was the coarser one there is but one, and nothing is
// repeated either.
func Begins(from, to int32, starts []int64, committed func(partition int32) int64) []Begin {
	shared := Classes(from, to)
	least, some, missing := make([]Begin, shared), make([]bool, shared), make([]bool, shared)
	for u := range from {
		at, class := committed(u), u%shared
		switch {
		case at < 0:
			missing[class] = true
		case !some[class] || at < least[class].Offset:
			least[class], some[class] = Begin{at, u}, true
		}
	}
	begins := make([]Begin, to)
	for v := range begins {
		class := int32(v) % shared
		switch {
		case !some[class]:
			begins[v] = Begin{-1, -1}
		case missing[class]:
			begins[v] = Begin{starts[v%len(starts)], -1}
		default:
			begins[v] = least[class]
		}
	}
	return begins
}

// Classes returns the greatest common divisor of two sizes of a topic. Partitions whose numbers leave the same remainder by it share
// records; others do not.
func Classes(from, to int32) int32 {
	for to != 0 {
		from, to = to, from%to
	}
	return from
}
