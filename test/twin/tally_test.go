package twin

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

var (
	seedFlag  = flag.Uint64("seed", 1, "the seed of the operations")
	traceFlag = flag.Int("steps", 60, "how many steps before a difference are printed")
)

// allowance is a difference from the twin that the oracle accepts and counts. There are no others. Those that permit a skipped record say
// why a plain consumer on Kafka skips it too.
type allowance string

const (
	// The daemon may learn of a new leader epoch or log start a second late, unless the client names the new epoch.
	allowLateEpoch allowance = "served from the previous leader epoch, at most a second late"
	allowLateStart allowance = "served from below the log start, at most a second late"
	// A reader of the twin is at its end then, and waits as long.
	allowLateMarker allowance = "at the former end of a quiet log, a marker comes only after fetch.max.wait.ms"
	// No offset lies before the first record. Without one, as on Kafka, a reader with auto.offset.reset=latest would skip it and more.
	allowAddedAtStart allowance = "an added partition is committed at the log start; a client that resumes after its offset skips a record there"
	// Chunks of the cache live for a minute.
	allowLateCompaction allowance = "records that compaction erased at most a minute ago"

	// Kafka would go on delivering to a group with a part of the partition inside the log. No consumer gets the deleted records.
	allowGroupGoesOn allowance = "unread records were deleted; the reader's group is inside the log, so it goes on, and the metric counts it"
	allowLaneGoesOn  allowance = "unread records of a lane were deleted; it goes on, since the log start has not passed every lane"
	// The daemon cannot know whether deleted offsets that it never read had records of the reader.
	allowDoubtFails allowance = "doubt: no unread record was deleted; the reader fails, since its group is outside the log"
	allowLaneFails  allowance = "doubt: no unread record of a lane was deleted; it fails, since the log start has passed every lane"
	// Nor can it, or a plain consumer, find a truncation once Kafka has deleted the offset at which the logs parted. These records are
	// deleted too.
	allowDoubtTruncated allowance = "doubt: the reader's own commit passes records that were written after a truncation and are deleted"
	allowDoubtRewritten allowance = "doubt: deleted offsets were written anew after a truncation and deleted again; there is no error or count"

	// A view has the offsets of its real partitions. A plain consumer of the topic, at the same position, waits and skips in the same way.
	allowSharedStable    allowance = "a transaction that is open in another virtual partition holds back read_committed"
	allowBlindTruncation allowance = "a position without a leader epoch lies beyond a truncation; the reader goes on at that number"

	// Kafka may answer these in the same way, depending on timing.
	allowConcurrent       allowance = "the log changed during the fetch, which shows it as it was before"
	allowInvisibleDeleted allowance = "only records that were compacted or once aborted were deleted unread"
	allowRetry            allowance = "a retriable error soon after an election, a growth or a restart"
	allowNothingYet       allowance = "the response was due before the daemon had an answer for the partition"
	allowShortResponse    allowance = "fewer than fetch.min.bytes at once, while the real partition has more"
)

// allowedRates bounds the uses of each allowance in 1,000 operations, at about twice the mean of the model. A fault that hides behind an
// allowance shows as its count.
var allowedRates = map[allowance]int{
	allowLateEpoch: 4, allowLateStart: 16, allowLateMarker: 1, allowAddedAtStart: 10, allowLateCompaction: 60,
	allowGroupGoesOn: 880, allowDoubtFails: 24, allowLaneGoesOn: 80, allowLaneFails: 30, allowDoubtTruncated: 2, allowDoubtRewritten: 1,
	allowSharedStable: 550, allowBlindTruncation: 70,
	allowConcurrent: 3, allowInvisibleDeleted: 28, allowRetry: 25, allowNothingYet: 850, allowShortResponse: 35,
}

// limit returns how often an allowance may have been used so far. Uses come in bursts, since one disruption affects all readers and
// partitions, and that matters in a short run.
func (t *tally) limit(a allowance) int {
	const burstOperations, burstUses = 3000, 40
	return t.rates[a]*(t.total()+burstOperations)/1000 + burstUses
}

// checkAllowances fails the test for each allowance that was used too often.
func (t *tally) checkAllowances(test testing.TB) {
	for a, count := range t.allowed {
		if count > t.limit(a) {
			test.Errorf("an allowance was used %d times, of at most %d: %s", count, t.limit(a), a)
		}
	}
}

// event is a case in which the view and its twin agree.
type event string

const (
	eventTruncation  event = "truncations found by a reader"
	eventFenced      event = "fetches under a fenced epoch"
	eventLoss        event = "losses reported by OFFSET_OUT_OF_RANGE"
	eventNoLoss      event = "fetches below the log start that lost nothing"
	eventOutOfRange  event = "OFFSET_OUT_OF_RANGE"
	eventRecord      event = "records compared"
	eventEnd         event = "ends told"
	eventAdvanced    event = "advanced offsets checked"
	eventCompressed  event = "records that came compressed"
	eventOmitted     event = "partitions omitted from a response"
	eventFiltered    event = "records of key ranges compared"
	eventProgress    event = "progress markers"
	eventLaneRecord  event = "records of lanes compared"
	eventLaneLoss    event = "losses of lanes reported by OFFSET_OUT_OF_RANGE"
	eventLaneAdvance event = "searches that let a lane advance"
	eventSpilled     event = "daemons that have used a spill file"
)

var events = []event{
	eventRecord, eventEnd, eventOutOfRange, eventLoss, eventNoLoss, eventFenced, eventTruncation, eventAdvanced,
	eventCompressed, eventOmitted, eventFiltered, eventProgress, eventLaneRecord, eventLaneLoss, eventLaneAdvance, eventSpilled,
}

// tally counts the operations, comparisons and allowances of one or more runs.
type tally struct {
	operations map[kind]int
	seen       map[event]int
	allowed    map[allowance]int
	rates      map[allowance]int // see allowedRates
}

func newTally() *tally {
	return &tally{map[kind]int{}, map[event]int{}, map[allowance]int{}, maps.Clone(allowedRates)}
}

func (t *tally) allow(allowed ...allowance) {
	for _, a := range allowed {
		t.allowed[a]++
	}
}

func (t *tally) total() (n int) {
	for _, count := range t.operations {
		n += count
	}
	return n
}

func (t *tally) String() string {
	var out strings.Builder
	fmt.Fprintf(&out, "%d operations:\n", t.total())
	for _, k := range slices.Sorted(maps.Keys(t.operations)) {
		fmt.Fprintf(&out, "%9d %s\n", t.operations[k], k)
	}
	out.WriteString("agreements:\n")
	for _, e := range events {
		fmt.Fprintf(&out, "%9d %s\n", t.seen[e], e)
	}
	out.WriteString("allowances:\n")
	for _, a := range slices.Sorted(maps.Keys(allowedRates)) {
		fmt.Fprintf(&out, "%9d of %6d %s\n", t.allowed[a], t.limit(a), a)
	}
	return out.String()
}
