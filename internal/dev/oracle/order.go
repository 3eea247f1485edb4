package oracle

// Order is a rule that a group may follow for a time. While a rule changes, the spans of the old and the new one overlap, and a call has
// to satisfy one of the two.
type Order struct {
	Span
	// Value returns what takes the place of a record's key; nil if the record has no order.
	Value func(partition int32, offset int64) *string
}

// checkOrders reports the calls that break every order in whose span they begin.
func (e *Evidence) checkOrders(v *Verdict, calls []HandlerCall, first map[int32][]int64) {
	broken, satisfied := make([][]Violation, len(calls)), make([]bool, len(calls))
	for _, o := range e.Orders {
		by := Evidence{Keys: map[int32][]*string{}, Unit: e.Unit}
		for p, keys := range e.Keys {
			for offset := range keys {
				by.Keys[p] = append(by.Keys[p], o.Value(p, int64(offset)))
			}
		}
		renamed := make([]HandlerCall, len(calls))
		for i, h := range calls {
			h.Key = by.Keys[h.Partition][h.Offset]
			renamed[i] = h
		}
		var under Verdict
		by.checkOrder(&under, renamed, first)
		by.checkKeys(&under, renamed)
		violations := map[HandlerCall][]Violation{}
		for _, x := range under.Violations {
			violations[x.HandlerCall] = append(violations[x.HandlerCall], x)
		}
		for i, h := range renamed {
			if o.From <= h.Begun && h.Begun < o.To {
				broken[i] = violations[h]
				satisfied[i] = satisfied[i] || broken[i] == nil
			}
		}
	}
	for i := range calls {
		switch {
		case satisfied[i]:
		case broken[i] == nil:
			v.violate(Gap, &calls[i], "no order is known for its time")
		default:
			for _, x := range broken[i] {
				x.HandlerCall = calls[i]
				v.Violations = append(v.Violations, x)
			}
		}
	}
}
