package view

// Repeats bounds the processed records that a group reads again if it resumes at [Begins], which has the same parameters. It counts offsets.
func Repeats(from, to *View, starts []int64, committed func(partition int32) int64) (sum int64) {
	type span struct{ low, high int64 }
	spans := make([]span, to.RealPartitions())
	for i, b := range Begins(from, to, starts, committed) {
		v := int32(i)
		partition := to.Real(v)
		if to.Bucket(v).Index >= classes(from, to, partition) {
			continue // a lower number has the same sources
		}
		begin, s := max(b.Offset, starts[partition]), &spans[partition]
		for u := range Sources(from, to, v) {
			switch at := committed(u); {
			case at <= begin:
			case *s == span{}:
				*s = span{begin, at}
			default:
				*s = span{min(s.low, begin), max(s.high, at)}
			}
		}
	}
	for _, s := range spans {
		sum += s.high - s.low
	}
	return sum
}
