// Package oracle checks the handler calls of a range group's members against the group's guarantees:
//
//   - No gap: when a record begins, each earlier record of its key has been processed at least once. A crash may rewind a
//     key, but never skips or reorders it. Records without a key have no order.
//   - Two handlers of one key never run at the same time.
//   - A record begins under the newest lease of its key, or a later one.
//   - Each record is processed, and again only for a known cause.
//
// [Positions] adds the rules of whole partitions, and an [Order] puts something else in the place of the key.
//
// The demo is part of the daemon's binary, so this package must not depend on the test harness.
package oracle

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"
)

// Judge applies the rules.
func (e *Evidence) Judge() *Verdict {
	v := &Verdict{Duplicates: map[Cause]int{}}
	var calls []HandlerCall
	for _, h := range e.HandlerCalls {
		if why := e.foreign(&h); why != "" {
			v.violate(Foreign, &h, "it is %s", why)
			continue
		}
		calls = append(calls, h)
	}
	slices.SortStableFunc(calls, func(a, b HandlerCall) int { return cmp.Compare(a.Begun, b.Begun) })
	first := e.firstEnds(calls)
	e.checkLoss(v, calls, first)
	if e.Orders == nil {
		e.checkOrder(v, calls, first)
		e.checkKeys(v, calls)
	} else {
		e.checkOrders(v, calls, first)
	}
	e.checkRepetition(v, calls)
	if e.Positions != nil {
		e.Positions.check(v, calls)
	}
	return v
}

// foreign describes a handler call for a record that is not in the topic; "" for any other.
func (e *Evidence) foreign(h *HandlerCall) string {
	keys := e.Keys[h.Partition]
	switch {
	case h.Offset < 0 || h.Offset >= int64(len(keys)):
		return fmt.Sprintf("a record that is not in the topic, whose partition ends at %d", len(keys))
	case (keys[h.Offset] == nil) != (h.Key == nil) || h.Key != nil && *keys[h.Offset] != *h.Key:
		return "a record whose key is " + keyText(keys[h.Offset])
	}
	return ""
}

// firstEnds is when each record was processed for the first time, math.MaxInt64 if never.
func (e *Evidence) firstEnds(calls []HandlerCall) map[int32][]int64 {
	first := map[int32][]int64{}
	for p, keys := range e.Keys {
		first[p] = slices.Repeat([]int64{math.MaxInt64}, len(keys))
	}
	for i := range calls {
		if h := &calls[i]; h.Done {
			at := &first[h.Partition][h.Offset]
			*at = min(*at, h.Ended)
		}
	}
	return first
}

// checkLoss counts the processed and the lost records. A record that a closed member may have dropped is treated as processed.
func (e *Evidence) checkLoss(v *Verdict, calls []HandlerCall, first map[int32][]int64) {
	for _, m := range e.Closed {
		last := map[int32]int64{}
		for i := range calls {
			if h := &calls[i]; h.Member == m {
				last[h.Partition] = max(last[h.Partition], h.Offset)
			}
		}
		for _, p := range slices.Sorted(maps.Keys(last)) {
			if o := last[p] + 1; o < int64(len(first[p])) && first[p][o] == math.MaxInt64 {
				first[p][o] = math.MinInt64
				break
			}
		}
	}
	for i := range calls {
		if calls[i].Done {
			v.Handled++
		}
	}
	for _, p := range slices.Sorted(maps.Keys(first)) {
		v.Records += len(first[p])
		for o, at := range first[p] {
			switch at {
			case math.MaxInt64:
				v.Lost = append(v.Lost, Record{p, int64(o), e.Keys[p][o]})
			case math.MinInt64:
			default:
				v.Processed++
			}
		}
	}
}

// checkOrder finds records that are handled out of order.
func (e *Evidence) checkOrder(v *Verdict, calls []HandlerCall, first map[int32][]int64) {
	type gate struct {
		at int64 // when the last of the earlier records of the key was processed
		of int64 // the offset of that record
	}
	gates := map[int32][]gate{}
	for p, keys := range e.Keys {
		gates[p] = make([]gate, len(keys))
		latest := map[string]gate{}
		for o, k := range keys {
			if k == nil {
				gates[p][o] = gate{at: math.MinInt64}
				continue
			}
			g, ok := latest[*k]
			if !ok {
				g.at = math.MinInt64
			}
			gates[p][o] = g
			if at := first[p][o]; at > g.at {
				g = gate{at, int64(o)}
			}
			latest[*k] = g
		}
	}
	for i := range calls {
		h := &calls[i]
		switch g := gates[h.Partition][h.Offset]; {
		case g.at == math.MaxInt64:
			v.violate(Gap, h, "offset %d of its key was never handled", g.of)
		case g.at > h.Begun:
			v.violate(Gap, h, "it begins %s offset %d of its key was handled", e.lead(g.at-h.Begun), g.of)
		}
	}
}

// checkKeys checks the handler calls of each key, in the order of their starts: they do not overlap, and leases do not go back. A record
// without a key is treated as having a unique key.
func (e *Evidence) checkKeys(v *Verdict, calls []HandlerCall) {
	type keyOf struct {
		partition int32
		key       string
		offset    int64
	}
	type state struct {
		longest *HandlerCall // the one that ends last
		newest  *HandlerCall // the one with the newest lease
	}
	states := map[keyOf]*state{}
	for i := range calls {
		h := &calls[i]
		k := keyOf{h.Partition, "", h.Offset}
		if h.Key != nil {
			k = keyOf{h.Partition, *h.Key, -1}
		}
		s := states[k]
		if s == nil {
			states[k] = &state{h, h}
			continue
		}
		if l := s.longest; l.Begun < h.Ended && h.Begun < l.Ended {
			v.violate(Overlap, h, "it begins %s the end of offset %d in worker %s", e.lead(l.Ended-h.Begun), l.Offset, l.handler())
		}
		if h.Lease != 0 && h.Lease < s.newest.Lease {
			v.violate(Stale, h, "it is handled under lease %d, after lease %d was seen", h.Lease, s.newest.Lease)
		}
		if h.Ended >= s.longest.Ended {
			s.longest = h
		}
		if h.Lease >= s.newest.Lease {
			s.newest = h
		}
	}
}

// checkRepetition finds the cause of each duplicate.
func (e *Evidence) checkRepetition(v *Verdict, calls []HandlerCall) {
	type recordID struct {
		partition int32
		offset    int64
	}
	last := map[recordID]*HandlerCall{} // the last finished call, or else the last unfinished one
	for i := range calls {
		h := &calls[i]
		id := recordID{h.Partition, h.Offset}
		l := last[id]
		if l == nil || !l.Done {
			last[id] = h
			continue
		}
		cause := e.cause(l, h)
		v.Duplicates[cause]++
		if cause == Unexplained {
			v.Unexplained = append(v.Unexplained, Duplicate{*l, *h})
		}
		if h.Done {
			last[id] = h
		}
	}
}

// cause is why a record was handled once more.
func (e *Evidence) cause(before, again *HandlerCall) Cause {
	if e.Explain != nil {
		return e.Explain(before, again)
	}
	if _, ok := e.Killed[before.Member]; ok {
		return ByKill
	}
	if before.Lease == 0 {
		return ByPlain
	}
	for _, a := range e.Away {
		if before.Ended > a.From-outageReach && before.Ended < a.To+outageReach && again.Begun > a.From {
			return ByOutage
		}
	}
	return Unexplained
}

// lead formats by how much one instant precedes another, if the unit is known.
func (e *Evidence) lead(by int64) string {
	if e.Unit == 0 {
		return "before"
	}
	return fmt.Sprintf("%v before", time.Duration(by)*e.Unit)
}
