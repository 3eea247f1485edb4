package lane

import (
	"cmp"
	"slices"
	"strings"
)

// MaxNumbers bounds the partition numbers of a topic with lanes, real partitions included.
const MaxNumbers = 10_000

// countStep is the unit in which the partition count of a client grows, so that it rarely changes.
const countStep = 64

// Table gives the lanes of one topic id their partition numbers, for all groups. A table is never changed, only replaced, so any
// goroutine may read it. All methods accept nil, the table of a topic without lanes.
//
// Numbers below the real partition count are whole partitions. The others, up to [Table.Limit], are lanes or blank. A blank number has a
// leader and no records.
type Table struct {
	Topic    string
	ID       [16]byte
	Sequence uint64 // one more than that of the table that it replaces
	// Partitions is the real partition count that everybody is shown while Kafka's count exceeds First.
	Partitions int32
	First      int32  // the number of Lanes[0]
	Lanes      []Lane // only appended to, until the topic grows beyond First: a number is never reused
	// Retired makes all lanes blank. Every daemon applies such a table before one that shows real partitions under the same numbers.
	Retired bool
	Viewers []Viewer // the scope, by client id and host
	Holds   []Hold
}

// Viewer is a client that is shown the lanes.
type Viewer struct {
	Client
	Count int32 // it is shown at least the numbers below this one; see [Table.Shown]
}

// Hold stops the lanes of a partition at one offset, so that a group can merge them without repeating a record.
type Hold struct {
	Group     string
	Partition int32
	Offset    int64    // records from this offset on are withheld
	Until     int64    // Unix milliseconds when the hold ends at the latest
	Clients   []Client // those of the group's members
}

// FirstFor returns the lowest lane number of a topic. The gap lets the topic grow without reaching a lane.
func FirstFor(partitions int32) int32 { return int32(min(max(100, 4*int64(partitions)), 1<<31-1)) }

// CountFor returns the [Viewer.Count] that shows a number.
func CountFor(number int32) int32 { return min(roundUp(number+1, countStep), MaxNumbers) }

func roundUp(n, unit int32) int32 { return (n + unit - 1) / unit * unit }

// Next returns the number that the next lane gets.
func (t *Table) Next() int32 { return t.First + int32(len(t.Lanes)) }

// Real returns how many real partitions clients are shown if Kafka has inKafka. Partitions whose numbers reach those of lanes stay
// hidden until no member holds a lane, and the lanes have new numbers.
func (t *Table) Real(inKafka int32) int32 {
	if t == nil || inKafka <= t.First {
		return inKafka
	}
	return t.Partitions
}

// Limit returns the number above all lanes and blanks: no client is, or was, shown more partitions.
func (t *Table) Limit(inKafka int32) int32 {
	partitions := t.Real(inKafka)
	if t == nil || partitions <= 0 {
		return partitions
	}
	count := CountFor(min(t.Next(), MaxNumbers))
	for _, v := range t.Viewers {
		count = max(count, v.Count)
	}
	return t.multiple(count, partitions)
}

// Shown returns the partition count in a client's Metadata response. It is a multiple of the real count, so that a producer's number
// v stands for the right real partition, v modulo that count.
func (t *Table) Shown(c Client, inKafka int32) int32 {
	partitions := t.Real(inKafka)
	if t == nil || partitions <= 0 {
		return partitions
	}
	return t.multiple(t.CountOf(c), partitions)
}

// multiple rounds a count up to the stored partition count first, so that it does not fall when the topic grows: some clients ignore a
// falling count.
func (t *Table) multiple(count, partitions int32) int32 {
	return roundUp(max(roundUp(count, max(t.Partitions, 1)), partitions), partitions)
}

// Resize stores the real partition count in a successor, and keeps the counts that viewers have been shown.
func (t *Table) Resize(partitions int32) {
	for i := 0; partitions != t.Partitions && i < len(t.Viewers); i++ {
		t.Viewers[i].Count = min(roundUp(t.Viewers[i].Count, max(t.Partitions, 1)), MaxNumbers)
	}
	t.Partitions = partitions
}

// CountOf returns the [Viewer.Count] of a client; 0 if it is outside the scope.
func (t *Table) CountOf(c Client) int32 {
	if t == nil {
		return 0
	}
	count := int32(0)
	for _, as := range [...]Client{c, {ID: c.ID}} {
		if i, ok := t.findViewer(as); ok {
			count = max(count, t.Viewers[i].Count)
		}
	}
	return count
}

func (t *Table) findViewer(c Client) (int, bool) {
	return slices.BinarySearchFunc(t.Viewers, c, func(v Viewer, c Client) int { return Compare(v.Client, c) })
}

// Compare orders clients by id and host.
func Compare(a, b Client) int {
	return cmp.Or(strings.Compare(a.ID, b.ID), strings.Compare(a.Host, b.Host))
}

// Lane returns the lane of a number; ok is false for a whole partition and for a blank.
func (t *Table) Lane(number int32) (l Lane, ok bool) {
	if t == nil || t.Retired || number < t.First || number >= t.Next() {
		return Lane{}, false
	}
	return t.Lanes[number-t.First], true
}

// Served is [Table.Lane] for a fetch, if Kafka has inKafka partitions. A lane whose number has become that of a real partition is blank: a
// daemon that is cut off from its peers does not learn when the others begin to show that partition.
func (t *Table) Served(number, inKafka int32) (l Lane, ok bool) {
	if number < inKafka {
		return Lane{}, false
	}
	return t.Lane(number)
}

// HeldAt returns the offset from which a client's lanes of a partition get no records at the time now, in Unix milliseconds.
func (t *Table) HeldAt(c Client, partition int32, now int64) (offset int64, held bool) {
	if t == nil {
		return 0, false
	}
	for _, h := range t.Holds {
		if h.Partition == partition && now < h.Until && (!held || h.Offset < offset) &&
			slices.ContainsFunc(h.Clients, func(member Client) bool { return member.Matches(c) }) {
			offset, held = h.Offset, true
		}
	}
	return offset, held
}

// Successor returns a copy with the next sequence, which the caller may change.
func (t *Table) Successor() *Table {
	next := *t
	next.Sequence++
	next.Lanes, next.Viewers, next.Holds = slices.Clip(t.Lanes), slices.Clone(t.Viewers), slices.Clone(t.Holds)
	return &next
}

// Show adds a client to the scope of a successor, or raises its count.
func (t *Table) Show(c Client, count int32) {
	if i, ok := t.findViewer(c); ok {
		t.Viewers[i].Count = max(t.Viewers[i].Count, count)
	} else {
		t.Viewers = slices.Insert(t.Viewers, i, Viewer{c, count})
	}
}

// Tables are the tables of all topics at one moment. They are never changed; nil has none.
type Tables struct {
	byName map[string]*Table
	byID   map[[16]byte]*Table
}

// NewTables indexes tables. It returns nil if there are none.
func NewTables(all []*Table) *Tables {
	if len(all) == 0 {
		return nil
	}
	ts := &Tables{byName: make(map[string]*Table, len(all)), byID: make(map[[16]byte]*Table, len(all))}
	for _, t := range all {
		ts.byName[t.Topic], ts.byID[t.ID] = t, t
	}
	return ts
}

// ByName returns the table of a topic, or nil. The topic may have been recreated since: compare the id.
func (ts *Tables) ByName(topic string) *Table {
	if ts == nil {
		return nil
	}
	return ts.byName[topic]
}

// ByID returns the table of a topic id, or nil.
func (ts *Tables) ByID(id [16]byte) *Table {
	if ts == nil {
		return nil
	}
	return ts.byID[id]
}
