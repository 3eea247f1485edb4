package split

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
