package cache

// HideBacklog is for a response without any batch, and leaves no result with a watermark above its fetch offset. Kafka sends such a
// response only where compaction has emptied the log, so clients such as brod take it for a hole and go on at the next offset.
//
// A response with a batch keeps its watermarks. Kafka too leaves partitions empty once a response is full, and clients need their lag.
func (f *Fetch) HideBacklog() {
	for i := range f.Parts {
		p := &f.Parts[i]
		end := p.High
		if f.Committed {
			end = p.LastStable
		}
		p.High, p.LastStable, p.LogStart = BoundsWithoutBatches(p.Offset, p.reached.offset >= end, p.High, p.LastStable, p.LogStart)
	}
}

// BoundsWithoutBatches returns the bounds that a response without any batch names for a fetch offset. The log of a reader that has had
// all its records ends at its offset, so that it sees no lag. Any other reader gets -1, for which clients keep the bounds that they have.
func BoundsWithoutBatches(offset int64, hasAll bool, high, lastStable, logStart int64) (_, _, _ int64) {
	switch {
	case high <= offset:
		return high, lastStable, logStart
	case hasAll:
		return offset, min(lastStable, offset), min(logStart, offset)
	}
	return -1, -1, -1
}
