package scale

import "slices"

// After a growth the keys of a real partition go to other tasks. No record is repeated or skipped only if all its tasks are level: they
// have processed the same part of the log.

// Level reports whether the tasks of each real partition are level, and returns the highest committed offset of each. The offsets are
// those of the input at a factor of the application.
func (in Input) Level(offsets []Offset, factor int32) (foremost []int64, level bool) {
	committed := slices.Repeat([]int64{-1}, int(in.Tasks(factor)))
	for _, o := range offsets {
		if o.Partition >= 0 && int(o.Partition) < len(committed) {
			committed[o.Partition] = o.Offset
		}
	}
	level = true
	for p := range in.Partitions {
		low, high := committed[p], committed[p]
		for _, task := range in.Virtual([]int32{p}, factor) {
			low, high = min(low, committed[task]), max(high, committed[task])
		}
		// An offset beyond the end has passed only the records of other tasks. The end 0 needs no commit.
		level = level && (low == high || in.Levelling() && max(low, 0) >= in.Ends[p])
		foremost = append(foremost, max(high, 0))
	}
	return foremost, level
}
