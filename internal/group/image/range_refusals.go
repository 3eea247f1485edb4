package image

import "slices"

// refusals collects the refused partitions and ranges of a commit. It allocates only when there are any.
type refusals struct {
	topics []RangeTopic
	total  int // the number of partitions; 0: not counted yet
	at     int // the partition that is being committed, topics one after another
	codes  []Code
	ranges [][]RefusedRange
}

// partition refuses the partition as a whole.
func (f *refusals) partition(code Code) {
	if f.codes == nil {
		f.codes = make([]Code, f.count())
	}
	f.codes[f.at] = moreSevere(f.codes[f.at], code)
}

// add refuses one range of the partition.
func (f *refusals) add(index int, code Code) {
	onPartition := code
	if code == IllegalGeneration {
		onPartition = RebalanceInProgress // IllegalGeneration would make clients drop their whole assignment
	}
	f.partition(onPartition)
	if f.ranges == nil {
		f.ranges = make([][]RefusedRange, f.count())
	}
	f.ranges[f.at] = append(f.ranges[f.at], RefusedRange{Index: index, Code: code})
}

func (f *refusals) count() int {
	if f.total == 0 {
		for i := range f.topics {
			f.total += f.topics[i].partitionCount()
		}
	}
	return f.total
}

// transientCodes are the codes that a client recovers from by itself, mildest first.
var transientCodes = [...]Code{None, RebalanceInProgress, CoordinatorLoadInProgress}

// moreSevere picks the code that the client gets: its own mistake outranks a transient code.
func moreSevere(a, b Code) Code {
	rank := func(c Code) int {
		if i := slices.Index(transientCodes[:], c); i >= 0 {
			return i
		}
		return len(transientCodes)
	}
	if rank(b) > rank(a) {
		return b
	}
	return a
}
