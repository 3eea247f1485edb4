package twin

import (
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// layout is the view's rule as docs/guides/views.md states it. It shares no code with the daemon.
type layout struct {
	factor  int32
	reals   []realPartition
	virtual []int32 // the real partition of each
}

type realPartition struct {
	of      int32   // the topic's number of partitions when it got this one
	virtual []int32 // by sub-index
}

// grow numbers new real partitions behind the old ones: first the sub-index 0 of each, then the sub-index 1, and so on.
func (l *layout) grow(partitions int32) {
	first := int32(len(l.reals))
	for range partitions - first {
		l.reals = append(l.reals, realPartition{of: partitions})
	}
	for range l.factor {
		for p := first; p < partitions; p++ {
			l.reals[p].virtual = append(l.reals[p].virtual, int32(len(l.virtual)))
			l.virtual = append(l.virtual, p)
		}
	}
}

// place returns the virtual partition of a record.
func (l *layout) place(partition int32, key []byte, offset int64) int32 {
	r := l.reals[partition]
	if key == nil {
		return r.virtual[offset%int64(l.factor)]
	}
	wide := kgo.StickyKeyPartitioner(nil).ForTopic("").Partition(&kgo.Record{Key: key}, int(r.of*l.factor))
	return r.virtual[int32(wide)/r.of]
}

// entry is one record: where it lies in the topic and in the twin.
type entry struct {
	offset, twinOffset int64
	digest             uint32
	key                *string // nil is the null key
	producer           int64
	codec              int16
	aborted            bool
	reopened           bool      // it was aborted, and a truncation took the marker
	erased             time.Time // by compaction; zero: it was not
}

// visible tells whether a reader gets the record, unless it is deleted.
func (e *entry) visible(committed bool) bool { return e.erased.IsZero() && (!committed || !e.aborted) }

// ledger is the history of one real partition. It translates offsets of the view into offsets of the twin.
type ledger struct {
	epoch      int32
	start, end int64
	entries    map[int32][]entry // by virtual partition, deleted ones included
	open       map[int64]int64   // the first offset of each open transaction, by producer
	sequences  map[sequenceKey]int32
	epochs     []position // the first offset that was written under each leader epoch
	grown      time.Time  // the last write
	formerEnds []formerEnd
}

type sequenceKey struct {
	producer int64
	virtual  int32 // -1: the real partition
}

func (l *ledger) clone() *ledger {
	c := *l
	c.entries, c.open, c.sequences = maps.Clone(l.entries), maps.Clone(l.open), maps.Clone(l.sequences)
	c.epochs, c.formerEnds = slices.Clone(l.epochs), slices.Clone(l.formerEnds)
	for p, entries := range c.entries {
		c.entries[p] = slices.Clone(entries)
	}
	return &c
}

// When it has seen no write for quietAfter, the daemon lets readers wait at an end that it has not asked Kafka for since maxRest.
const (
	quietAfter = 2 * time.Second
	maxRest    = 15 * time.Second
)

// formerEnd is an offset at which the log has ended for a while.
type formerEnd struct {
	offset      int64
	from, until time.Time
}

// seemsQuiet tells whether a daemon may take an offset for the end of a quiet log. It misses writes while it has no reader.
func (l *ledger) seemsQuiet(offset int64, now time.Time) bool {
	return slices.ContainsFunc(l.formerEnds, func(e formerEnd) bool {
		missed := now.Sub(e.from) >= quietAfter && now.Sub(e.until) < maxRest
		return e.offset == offset && (e.until.Sub(e.from) >= quietAfter || missed)
	})
}

// extend notes that offsets were written.
func (l *ledger) extend(count int) {
	if l.epochAt(l.end) != l.epoch {
		l.epochs = append(l.epochs, position{l.end, l.epoch})
	}
	l.formerEnds = append(l.formerEnds, formerEnd{l.end, l.grown, time.Now()})
	l.grown = time.Now()
	l.end += int64(count)
}

// epochAt returns the leader epoch under which an offset was written.
func (l *ledger) epochAt(offset int64) int32 {
	for _, e := range slices.Backward(l.epochs) {
		if e.offset <= offset {
			return e.epoch
		}
	}
	return -1
}

// limit returns the end of the log for an isolation level: the last stable offset or the high watermark.
func (l *ledger) limit(committed bool) int64 {
	limit := l.end
	if committed {
		for _, first := range l.open {
			limit = min(limit, max(first, l.start))
		}
	}
	return limit
}

func (l *ledger) index(virtual int32, offset int64) int {
	entries := l.entries[virtual]
	return sort.Search(len(entries), func(i int) bool { return entries[i].offset >= offset })
}

// between returns the entries of a virtual partition from one offset up to, but not including, another.
func (l *ledger) between(virtual int32, from, to int64) []entry {
	return l.entries[virtual][l.index(virtual, from):l.index(virtual, max(from, to))]
}

// firstVisible returns the first of those entries that a reader gets, or nil.
func (l *ledger) firstVisible(virtual int32, from, to int64, committed bool) *entry {
	entries := l.between(virtual, from, to)
	for i := range entries {
		if entries[i].visible(committed) {
			return &entries[i]
		}
	}
	return nil
}

// twinOffset returns the position of a reader of the twin that has had the records below an offset of the view.
func (l *ledger) twinOffset(virtual int32, offset int64) int64 {
	if i := l.index(virtual, offset); i > 0 {
		return l.entries[virtual][i-1].twinOffset + 1
	}
	return 0
}

// compact erases aborted records, records without a key, and all but the last record of each key.
func (l *ledger) compact(now time.Time) {
	for p := range l.entries {
		entries, later := l.between(p, l.start, l.end), map[string]bool{}
		for i := len(entries) - 1; i >= 0; i-- {
			switch e := &entries[i]; {
			case !e.erased.IsZero():
			case e.aborted || e.key == nil || later[*e.key]:
				e.erased = now
			default:
				later[*e.key] = true
			}
		}
	}
}

// history is a real partition: its ledger, and the earlier ones that a daemon may still take for the present.
type history struct {
	undeleted int64 // the highest log start below which an unclean election has truncated the log
	*ledger
	broker   int32
	past     []pastLedger // the oldest first
	follower *ledger      // of the stopped follower; nil while it runs
	// unchecked is where the oldest leader epoch begins that the daemons may not have checked for truncation before the time checked.
	unchecked   int64
	checked     time.Time
	deleted     int64      // the highest log start so far
	truncated   time.Time  // the last unclean election
	truncations []position // each unclean election: the epoch that it began, and where it cut the log
}

type pastLedger struct {
	*ledger
	until time.Time
}

// retire notes that the present epoch or log start is about to be replaced.
func (h *history) retire(now time.Time) {
	h.past = slices.DeleteFunc(h.past, func(p pastLedger) bool { return now.Sub(p.until) > 5*time.Minute })
	h.past = append(h.past, pastLedger{h.clone(), now})
}

// truncate replaces the ledger by the stopped follower's.
func (h *history) truncate(now time.Time) {
	h.retire(now)
	for p, entries := range h.follower.entries {
		for i := range entries {
			entries[i].reopened = entries[i].reopened || h.entries[p][i].aborted && !entries[i].aborted
		}
	}
	if h.follower.end < h.start {
		h.undeleted = max(h.undeleted, h.start)
	}
	h.truncations = append(h.truncations, position{h.follower.end, h.epoch + 1})
	h.ledger, h.follower, h.truncated = h.follower, nil, now
}

// surviving returns up to where the log of an epoch, read up to an offset, is the present log.
func (h *history) surviving(offset int64, epoch int32) int64 {
	for _, t := range h.truncations {
		if t.epoch > epoch {
			offset = min(offset, t.offset)
		}
	}
	return offset
}

// added reports whether growth has added a virtual partition.
func (l *layout) added(partition int32) bool { return partition >= l.reals[0].of*l.factor }
