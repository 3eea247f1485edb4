package lag

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// maxRecords bounds the records of all samples. Each takes 32 bytes, and 8 more for each way in which it is selected.
	maxRecords = 512 << 10
	// sampleOverhead is the memory of a sample without records, in records.
	sampleOverhead = 16
)

// Directory is the part of kafka.Directory that a [Meter] uses.
type Directory interface {
	LookupName(name string) (id [16]byte, partitions int32, ok bool)
	RefreshTopics(ctx context.Context, names []string, ids [][16]byte) error
	Views() *view.Image
	ViewState(v *view.View) error
	Patience(base time.Duration) time.Duration
}

// Source is the part of source.Source that a [Meter] uses.
type Source interface {
	Fetch(ctx context.Context, q cache.FetchRequest) cache.FetchResponse
	MayCompact(log fetch.Log) bool
	Trouble(log fetch.Log) error
}

// Config has the dependencies of a [Meter].
type Config struct {
	Directory Directory
	Source    Source
	Watch     *watch.Watch
	// Known is that of the cursor loop: the next records that the daemon knows without a read, one for each cursor.
	Known func([]fetch.Search) []fetch.NextRecord
	// Readers is [readers.Tracker.Poll].
	Readers func(context.Context, []readers.Question) []readers.Answer
}

// Meter measures lag. It is safe for concurrent use. A [Monitor] must run beside it, to free its memory.
type Meter struct {
	Config

	decodingLate sync.Mutex // lets one late read at a time hold a decompressed batch; taken before mu

	mu          sync.Mutex
	logs        map[fetch.Log]*logState
	deniedUntil map[string]time.Time // by topic
	lateReads   int                  // that have outlasted their measurements, and are in flight
	sampleLimit int                  // records of one sample
	// Each has a budget, so that none starves another.
	rounds, requests, profiles budget
}

// NewMeter returns a meter that knows no log yet.
func NewMeter(cfg Config) *Meter {
	return &Meter{
		Config: cfg, logs: make(map[fetch.Log]*logState), deniedUntil: make(map[string]time.Time), sampleLimit: maxSampleRecords,
	}
}

// Measure returns the lag of a group now. It waits longer for slow brokers, but not beyond the end of ctx. Logs that it could not
// read have estimates or errors.
func (m *Meter) Measure(ctx context.Context, g Group) GroupLag {
	return m.measure(ctx, []Group{g}, &m.requests)[0]
}

// measurement is one call of [Meter.measure].
type measurement struct {
	*Meter
	budget *budget
	began  time.Time
	now    time.Time // when the log ends were known
	byLog  map[fetch.Log]*logWork
}

// logWork is the part of a measurement in one log.
type logWork struct {
	fetch.Log
	bounds
	epoch       int32 // of the leader
	generation  uint64
	clock       logClock
	err         error     // why the bounds are unknown
	groups      [][]*part // the parts of each group
	last        *GroupLag // whose parts are the last of groups
	state       *logState
	headerRules []order.Rule // of state, when the bounds were found
	wanted      []wanted
	unreadable  error // why the daemon does not get its records, or gets them late
}

func (m *Meter) measure(ctx context.Context, groups []Group, b *budget) []GroupLag {
	s := measurement{Meter: m, budget: b, began: time.Now(), byLog: make(map[fetch.Log]*logWork)}
	metadataErrs := s.refreshMissing(ctx, groups)
	all := make([]GroupLag, len(groups))
	for i := range groups {
		g := &all[i]
		g.Name = groups[i].Name
		g.Members = groups[i].Members
		g.active = groups[i].Active
		g.Paused, g.held = groups[i].Paused, groups[i].Held
		g.turnover = groups[i].Turnover
		g.readers, g.maxRate = groups[i].Readers, groups[i].MaxRate
		for j := range groups[i].Topics {
			if t := s.addTopic(g, &groups[i], &groups[i].Topics[j], metadataErrs[groups[i].Topics[j].Name]); t.Err != nil || len(t.Partitions) > 0 {
				g.Topics = append(g.Topics, t)
			}
		}
	}
	logs := slices.Collect(maps.Values(s.byLog))
	// A round spares idle logs two requests. A caller who waits is spared a round trip.
	s.findBounds(ctx, logs, !s.isRound())
	s.place(ctx, all)
	logs = slices.DeleteFunc(logs, (*logWork).done)
	if s.isRound() {
		s.findBounds(ctx, logs, true)
		logs = slices.DeleteFunc(logs, (*logWork).done)
	}
	s.now = time.Now()
	for _, w := range logs {
		s.skipKnown(w)
	}
	s.read(ctx, slices.Clone(logs))
	for _, w := range logs {
		w.unreadable = s.unreadable(w.Log)
	}
	for i := range all {
		all[i].Time = s.now
		all[i].sum()
	}
	return all
}

func (g *GroupLag) sum() {
	for i := range g.Topics {
		t := &g.Topics[i]
		for j := range t.Partitions {
			t.takeParked(&t.Partitions[j])
			t.Partitions[j].sum()
			t.Add(t.Partitions[j].Amount)
		}
		g.Add(t.Amount)
	}
}

func (p *PartitionLag) sum() {
	w := p.log
	p.Err = w.err
	p.End, p.From = w.end, w.end
	if len(p.parts) == 0 {
		p.From = w.start
	}
	for i := range p.parts {
		part := &p.parts[i]
		p.Add(part.amount)
		if part.parked {
			continue
		}
		if part.Rule.Factor > 0 && part.from < w.end {
			p.From = min(p.From, part.next)
		} else {
			p.From = min(p.From, max(part.from, w.start))
		}
	}
	// The time of an undecided record is an estimate, and all others of its partition are older.
	p.Undecided = p.Undecided && !slices.ContainsFunc(p.parts, func(other part) bool { return other.amount.records > 0 && !other.amount.Undecided })
	if p.Unread {
		p.Amount = Amount{}
	}
}

func (s *measurement) isRound() bool { return s.budget == &s.rounds }

// refreshMissing requests the metadata of topics that are not cached, and returns the errors by topic. The directory refreshes the others
// by itself.
func (s *measurement) refreshMissing(ctx context.Context, groups []Group) map[string]error {
	missing := make(map[string]error)
	for i := range groups {
		for _, t := range groups[i].Topics {
			if _, _, ok := s.Directory.LookupName(t.Name); !ok {
				missing[t.Name] = nil
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, s.Directory.Patience(requestTimeout))
	defer cancel()
	names := slices.Collect(maps.Keys(missing))
	errs := slices.Repeat([]error{s.Directory.RefreshTopics(ctx, names, nil)}, len(names))
	if len(names) > 1 && errors.Is(errs[0], kerr.TopicAuthorizationFailed) {
		// The error does not say which topic is denied, and those that merely do not exist must not make their groups' lag unknown.
		var lookups sync.WaitGroup
		for i := range names { // all at once, so that they share requests
			lookups.Go(func() { errs[i] = s.Directory.RefreshTopics(ctx, names[i:i+1], nil) })
		}
		lookups.Wait()
	}
	for i, name := range names {
		missing[name] = errs[i]
	}
	return missing
}

// addTopic divides a group's topic into parts, and adds them to their logs.
func (s *measurement) addTopic(g *GroupLag, of *Group, t *Topic, metadataErr error) TopicLag {
	out := TopicLag{Name: t.Name, subscribed: t.Whole}
	for _, k := range t.parked {
		out.Parked = append(out.Parked, ParkedLag{Parked: k, Err: errUnmeasured, First: -1})
	}
	id, partitions, ok := s.Directory.LookupName(t.Name)
	v := s.Directory.Views().Named(t.Name)
	switch scaled := of.App.View(t.Name); {
	case scaled != nil && ok && scaled.ID == id:
		v, partitions = scaled, scaled.Size()
	case v != nil:
		id, partitions = v.ID, v.Size()
		if err := s.Directory.ViewState(v); err != nil {
			out.Err = fmt.Errorf("the view %s is stopped: %w", t.Name, err)
			return out
		}
	case ok:
	case metadataErr != nil:
		out.Err = fmt.Errorf("cannot look up the topic %s: %w", t.Name, metadataErr)
		return out
	case slices.ContainsFunc(t.Positions, func(p Position) bool { return p.ID != [16]byte{} }):
		// A broker that has just started may deny a topic that exists. Once a deletion is confirmed, the offsets are deleted too.
		out.Err = fmt.Errorf("the topic %s is unknown to Kafka", t.Name)
		return out
	}
	out.ID = id
	var rule order.Rule
	if v == nil {
		rule = of.Order
	}
	steps := t.stepsByPartition(id, partitions)
	for _, partition := range slices.Sorted(maps.Keys(steps)) {
		b := fetch.Bucket{Topic: t.Name, TopicID: id, Partition: partition}
		switch {
		case v == nil && ok:
		case v != nil && v.Has(partition):
			b = v.Bucket(partition)
		default:
			continue
		}
		p := PartitionLag{Partition: partition, Unread: steps[partition] == nil && !t.Whole}
		if !p.Unread || v != nil {
			p.parts = partsOf(steps[partition], t.cuts[partition], b.Selector().By(rule))
		}
		for i := range p.parts {
			p.parts[i].parked = t.isParked(partition, p.parts[i].Slots)
		}
		p.log = s.addParts(g, b.Log, p.parts)
		out.Partitions = append(out.Partitions, p)
	}
	return out
}

// stepsByPartition returns the progress in the partitions of the present topic of the name; nil for those without a position.
func (t *Topic) stepsByPartition(id [16]byte, partitions int32) map[int32][]Step {
	steps := make(map[int32][]Step, len(t.Positions))
	for _, p := range t.Positions {
		if p.ID == id || steps[p.Partition] == nil && (p.ID == [16]byte{} || id == [16]byte{}) {
			steps[p.Partition] = p.Steps
		}
	}
	for partition := int32(0); (t.Whole || t.included) && partition < partitions; partition++ {
		if _, ok := steps[partition]; !ok {
			steps[partition] = nil
		}
	}
	return steps
}

// partsOf divides the records of a real partition, or of one bucket of it, at the steps and the cuts.
func partsOf(steps []Step, cuts []uint32, of fetch.Selector) []part {
	if steps == nil {
		steps = []Step{{0, -1}}
	}
	if len(cuts) > 0 {
		steps = slices.Clone(steps)
	}
	for _, slot := range cuts {
		if at, ok := slices.BinarySearchFunc(steps, slot, func(s Step, slot uint32) int { return cmp.Compare(s.Lo, slot) }); !ok {
			steps = slices.Insert(steps, at, Step{slot, steps[at-1].Offset})
		}
	}
	parts := make([]part, len(steps))
	for i, step := range steps {
		of.Slots = keyrange.Range{Lo: step.Lo, Hi: math.MaxUint32}
		parts[i] = part{Selector: of, from: step.Offset, committed: step.Offset}
		if i > 0 {
			parts[i-1].Slots.Hi = step.Lo - 1
		}
	}
	return parts
}

func (s *measurement) addParts(g *GroupLag, log fetch.Log, parts []part) *logWork {
	w := s.byLog[log]
	if w == nil {
		w = &logWork{Log: log, clock: logClock{s.Watch, log, s.began}}
		s.byLog[log] = w
	}
	if w.last != g {
		w.last, w.groups = g, append(w.groups, nil)
	}
	for i := range parts {
		if parts[i].parked { // counted like a group of its own, or its distance would turn the others' lag into an estimate
			w.groups = slices.Insert(w.groups, len(w.groups)-1, []*part{&parts[i]})
		} else {
			w.groups[len(w.groups)-1] = append(w.groups[len(w.groups)-1], &parts[i])
		}
	}
	return w
}

// sweep forgets all that was last used before a time, and shortens or drops samples until they fit into memory.
func (m *Meter) sweep(before time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.deniedUntil, func(_ string, until time.Time) bool { return until.Before(before) })
	maps.DeleteFunc(m.logs, func(_ fetch.Log, l *logState) bool { return l.used.Before(before) })
	for _, l := range m.logs {
		l.forgetUnused(before)
	}
	for m.sampleLimit = maxSampleRecords; m.size() > maxRecords; {
		if m.sampleLimit > sampleOverhead {
			m.sampleLimit /= 2
			continue
		}
		// Shorter samples would save little, and say nothing. Searches stay, since the ages come from them.
		drop := false
		for _, l := range m.logs {
			l.samples = slices.DeleteFunc(l.samples, func(*sample) bool { drop = !drop; return drop })
		}
	}
	for _, l := range m.logs {
		for _, s := range l.samples {
			if len(s.records) > m.sampleLimit {
				s.clip(s.first, s.next, m.sampleLimit)
			}
		}
	}
}

// size returns the memory of all samples in records, once they are shortened to the limit.
func (m *Meter) size() (records int) {
	for _, l := range m.logs {
		for _, s := range l.samples {
			records += sampleOverhead + min(len(s.records), m.sampleLimit)
		}
	}
	return records
}
