package twin

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
)

var (
	seedFlag  = flag.Uint64("seed", 1, "the seed of the operations")
	traceFlag = flag.Int("steps", 60, "how many steps before a difference are printed")
)

// allowance is a difference between a view and its twin that the oracle accepts and counts. There are no others.
type allowance string

const (
	// The daemon may learn of a new leader epoch or log start a second late, unless the client names the new epoch.
	allowLateEpoch allowance = "served from the previous leader epoch, at most a second late"
	allowLateStart allowance = "served from below the log start, at most a second late"
	// Chunks of the cache live for a minute.
	allowLateCompaction allowance = "records that compaction erased at most a minute ago"
	// The daemon cannot know whether deleted offsets that it never read had records of the virtual partition.
	allowDoubtGoesOn allowance = "doubt: unread records were deleted; the reader goes on, and the metric counts it"
	allowDoubtFails  allowance = "doubt: no unread record was deleted; the view that fails on data loss fails"
	// Nor can it, or a consumer of a topic, find a truncation once Kafka has deleted the offset at which the logs parted.
	allowDoubtTruncated allowance = "doubt: a committed offset passes records that were written after a truncation and are deleted"
	allowDoubtRewritten allowance = "doubt: deleted offsets were written anew after a truncation and deleted again; there is no error or count"

	// A view has the offsets of its real partitions. These follow from that.
	allowSharedStable    allowance = "a transaction that is open in another virtual partition holds back read_committed"
	allowBlindTruncation allowance = "a position without a leader epoch lies beyond a truncation; the reader goes on at that number"

	// Kafka may answer these in the same way, depending on timing.
	allowConcurrent       allowance = "the log changed during the fetch, which shows it as it was before"
	allowInvisibleDeleted allowance = "only records that were compacted or once aborted were deleted unread"
	allowRetry            allowance = "a retriable error soon after an election, a growth or a restart"
	allowNothingYet       allowance = "the response was due before the daemon had an answer for the partition"
	allowShortResponse    allowance = "fewer than fetch.min.bytes at once, while the real partition has more"
)

var allowances = []allowance{
	allowLateEpoch, allowLateStart, allowLateCompaction, allowDoubtGoesOn, allowDoubtFails, allowDoubtTruncated, allowDoubtRewritten, allowSharedStable,
	allowBlindTruncation,
	allowConcurrent, allowInvisibleDeleted, allowRetry, allowNothingYet, allowShortResponse,
}

// event is a case in which the view and its twin agree.
type event string

const (
	eventTruncation event = "truncations found by a reader"
	eventFenced     event = "fetches under a fenced epoch"
	eventLoss       event = "losses reported by OFFSET_OUT_OF_RANGE"
	eventNoLoss     event = "fetches below the log start that lost nothing"
	eventOutOfRange event = "OFFSET_OUT_OF_RANGE"
	eventRecord     event = "records compared"
	eventEnd        event = "ends told"
	eventAdvanced   event = "advanced offsets checked"
	eventCompressed event = "records that came compressed"
	eventOmitted    event = "partitions omitted from a response"
	eventFiltered   event = "records of key ranges compared"
	eventProgress   event = "progress markers"
	eventSpilled    event = "daemons that have used a spill file"
)

var events = []event{
	eventRecord, eventEnd, eventOutOfRange, eventLoss, eventNoLoss, eventFenced, eventTruncation, eventAdvanced,
	eventCompressed, eventOmitted, eventFiltered, eventProgress, eventSpilled,
}

// tally counts the operations, comparisons and allowances of one or more runs.
type tally struct {
	operations map[kind]int
	seen       map[event]int
	allowed    map[allowance]int
}

func newTally() *tally { return &tally{map[kind]int{}, map[event]int{}, map[allowance]int{}} }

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
	for _, a := range allowances {
		fmt.Fprintf(&out, "%9d %s\n", t.allowed[a], a)
	}
	return out.String()
}
