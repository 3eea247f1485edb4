package suite

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
)

// Further causes for which a member of a group with lanes may get a record again.
const (
	byClassic oracle.Cause = "rebalances before the switch"
	byStale   oracle.Cause = "late commits" // see Client.Stale
	byReset   oracle.Cause = "the low watermark"
)

// commitDelay bounds how long before an outage a record may have been printed without being committed, in nanoseconds.
const commitDelay = int64(2 * time.Second)

// laneHistory has the events that can make members repeat records. Its instants are nanoseconds of the monotonic clock.
type laneHistory struct {
	skew    int64            // of the time of day, in which members print
	stale   bool             // the client does not commit when a partition is revoked
	enabled int64            // when lanes were switched on
	reset   int64            // when the group was sent back to its low watermarks; 0: never
	killed  map[string]int64 // by member
	outages []oracle.Span    // of a daemon or a broker
	stalls  []oracle.Span    // of the whole machine
}

// judge applies the oracle to the records of one topic, whose keys by partition and offset are given. The error says that a partition
// number has meant two real partitions.
func (h *laneHistory) judge(entries []entry, topic string, keys map[int32][]*string) (*oracle.Verdict, error) {
	type reading struct {
		member string
		recordID
	}
	type holding struct {
		member string
		number int32
	}
	var (
		err          error
		translated   journal
		meanings     = map[int32]int32{}
		uncommitted  = map[holding][]reading{}
		acknowledged = map[reading]int64{} // when its first commit was printed
	)
	for p := range keys {
		meanings[p] = p
	}
	for _, e := range entries {
		for number, offset := range e.line.Offsets {
			of := holding{e.member, number}
			uncommitted[of] = slices.DeleteFunc(uncommitted[of], func(r reading) bool {
				if _, earlier := acknowledged[r]; r.offset < offset && !earlier {
					acknowledged[r] = e.at*1000 - h.skew
				}
				return r.offset < offset
			})
		}
		if e.line.Event != "record" || e.line.Topic != topic {
			continue
		}
		number, partition := e.line.Partition, partitionOf(e.line.Key, e.line.Offset)
		if meant, ok := meanings[number]; ok && meant != partition {
			err = cmp.Or(err, fmt.Errorf("%s got offset %d of partition %d under number %d, which stands for partition %d",
				e.member, e.line.Offset, partition, number, meant))
		}
		meanings[number], e.line.Partition = partition, partition
		translated.entries = append(translated.entries, e)
		of := holding{e.member, number}
		uncommitted[of] = append(uncommitted[of], reading{e.member, recordID{partition, e.line.Offset}})
	}
	evidence := oracle.Evidence{
		Unit: time.Nanosecond, Keys: keys, HandlerCalls: translated.handlerCalls(nil, h.skew),
		Explain: func(before, again *oracle.HandlerCall) oracle.Cause {
			// A later commit may be of the repeat, or from the member's next turn with the lane.
			at, ok := acknowledged[reading{before.Member, recordID{before.Partition, before.Offset}}]
			return h.cause(before, again, ok && at < again.Ended)
		},
	}
	return evidence.Judge(), err
}

// cause is why a record came again. Neither a kill nor an outage excuses one whose commit was acknowledged.
func (h *laneHistory) cause(before, again *oracle.HandlerCall, acknowledged bool) oracle.Cause {
	during := func(s oracle.Span) bool {
		return before.Begun > s.From-commitDelay && before.Ended < s.To && again.Begun > s.From
	}
	killed, wasKilled := h.killed[before.Member]
	switch {
	case h.reset != 0 && again.Begun > h.reset:
		return byReset
	case h.stale:
		return byStale
	case acknowledged:
		return oracle.Unexplained
	case before.Ended < h.enabled && again.Ended < h.enabled:
		return byClassic
	case wasKilled && during(oracle.Span{From: killed, To: killed}):
		return oracle.ByKill
	case slices.ContainsFunc(h.outages, during), slices.ContainsFunc(h.stalls, during):
		return oracle.ByOutage
	}
	return oracle.Unexplained
}

// sinceRebalance returns the entries after the last change of any member's assignment.
func sinceRebalance(entries []entry) []entry {
	for i, e := range slices.Backward(entries) {
		if e.line.Event == "assigned" || e.line.Event == "revoked" {
			return entries[i+1:]
		}
	}
	return entries
}

// whole is an error unless the latest records have come under the numbers of all real partitions, and of no lane.
func whole(entries []entry, partitions int32) error {
	numbers, records := map[int32]bool{}, 0
	for _, e := range slices.Backward(entries) {
		if e.line.Event != "record" {
			continue
		}
		if e.line.Partition >= partitions {
			return fmt.Errorf("%s still reads lane %d", e.member, e.line.Partition)
		}
		numbers[e.line.Partition] = true
		if records++; records >= latest && len(numbers) == int(partitions) {
			return nil
		}
	}
	return fmt.Errorf("only %d records of %d partitions have arrived", records, len(numbers))
}

// paired is an error unless each key was read by one member, whatever its topic, and enough keys came from two topics.
func paired(entries []entry) error {
	first, pairs := map[string]entry{}, map[string]bool{}
	for _, e := range entries {
		if e.line.Event != "record" || e.line.Key == nil {
			continue
		}
		key := *e.line.Key
		switch f, ok := first[key]; {
		case !ok:
			first[key] = e
		case f.member != e.member:
			return fmt.Errorf("key %s: %s reads it from %s, and %s from %s", key, f.member, f.line.Topic, e.member, e.line.Topic)
		case f.line.Topic != e.line.Topic:
			pairs[key] = true
		}
	}
	if len(pairs) < laneKeys {
		return fmt.Errorf("only %d keys have come from both topics", len(pairs))
	}
	return nil
}
