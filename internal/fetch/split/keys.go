package split

import "github.com/coordinatord/coordinatord/internal/lane/order"

// Record is a record without its value.
type Record struct {
	Key       []byte // nil: null
	Offset    int64
	Timestamp int64 // as a consumer would see it, in Unix milliseconds
	Aborted   bool  // see [Input.KeepAborted]

	afterKey []byte
}

// Header returns the value of the record's last header with a name; nil if there is none, or its value is null. Like the key, it is valid
// only during the visit.
func (r Record) Header(name string) []byte { return lastHeader(r.afterKey, name) }

// Slot returns the record's slot under a rule of order.
func (r Record) Slot(rule order.Rule) uint32 { return rule.Slot(rule.Value(r.Key, r.Header), r.Offset) }

// EachRecord calls visit for each record of the chunk that [Splitter.Next] has decoded. The key is valid only during the call.
func (s *Splitter) EachRecord(visit func(Record)) {
	for i := range s.entries {
		e := &s.entries[i]
		in, timestamp := &s.sources[e.source], e.timestamp
		if in.header.attributes&logAppendTime != 0 {
			timestamp = in.header.maxTime
		}
		r, _ := next(in.records[e.start:e.end]) // it was decoded before
		visit(Record{r.key, e.offset, timestamp, in.aborted, in.records[int(e.start)+r.afterKey : e.end]})
	}
}
