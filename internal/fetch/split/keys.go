package split

// EachKey calls visit for each record in the first batch of set, with the newest timestamp of that batch in Unix milliseconds. The key is
// nil for a null key, and valid only during the call. Control batches have no keys.
//
// It returns the rest of set and the offset after the batch; after is 0 if set has no whole batch. The error is an [*Error].
func (s *Splitter) EachKey(set []byte, visit func(key []byte, offset, timestamp int64)) (rest []byte, after int64, err error) {
	s.Begin(Input{})
	b, err := cut(set)
	if err == nil && b == nil {
		return nil, 0, nil
	}
	if err == nil && b.count() > 0 && !b.has(control) {
		err = s.visitKeys(b, visit)
	}
	if err != nil {
		return nil, 0, errorAt(set, err)
	}
	return set[len(b):], b.last() + 1, nil
}

func (s *Splitter) visitKeys(b batch, visit func(key []byte, offset, timestamp int64)) error {
	records, err := s.decompress(b, true)
	if err != nil {
		return err
	}
	h := b.header()
	for range b.count() {
		r, err := next(records)
		if err != nil {
			return err
		}
		visit(r.key, h.base+r.delta, h.maxTime)
		records = records[r.size:]
	}
	return nil
}

// Record is a record without its value and headers.
type Record struct {
	Key       []byte // nil: null
	Offset    int64
	Timestamp int64 // as a consumer would see it, in Unix milliseconds
	Aborted   bool  // see [Input.KeepAborted]
}

// EachRecord calls visit for each record of the chunk that [Splitter.Next] has decoded. The key is valid only during the call.
func (s *Splitter) EachRecord(visit func(Record)) {
	for i := range s.entries {
		e := &s.entries[i]
		in, timestamp := &s.sources[e.source], e.timestamp
		if in.header.attributes&logAppendTime != 0 {
			timestamp = in.header.maxTime
		}
		r, _ := next(in.records[e.start:e.end]) // it was decoded before
		visit(Record{r.key, e.offset, timestamp, in.aborted})
	}
}
