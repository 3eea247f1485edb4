package seglog

// location is where a record lies. Its bytes are never overwritten.
type location struct {
	segment        *segment
	offset, length uint32
}

// index locates the records from start on.
type index struct {
	start     uint64
	locations []location
}

// end is the index after the last record.
func (x *index) end() uint64 { return x.start + uint64(len(x.locations)) }

// apply follows a change that lies at an offset of a segment. While a log is replayed, the change may keep records of segments that
// were deleted later; start is then above its first.
func (x *index) apply(f *frame, s *segment, offset int) {
	if f.base < x.start || f.base > x.end() {
		x.start, x.locations = f.base, nil
	}
	start := max(x.start, f.first)
	x.start, x.locations = start, x.locations[start-x.start:f.base-x.start]
	offset += headSize
	for _, r := range f.records {
		x.locations = append(x.locations, location{s, uint32(offset + 4), uint32(len(r))})
		offset += 4 + len(r)
	}
}
