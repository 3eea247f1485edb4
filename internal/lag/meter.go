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
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/view"
)

const (
	// offsetsTimeout bounds each of the three steps before records are read: metadata, log ends, and the other bounds.
	offsetsTimeout = 2 * time.Second
	// maxRecords bounds the records of all samples. Each takes 24 bytes, and 8 more for each way in which it is selected.
	maxRecords = 512 << 10
	// sampleOverhead is the memory of a sample without records, in records.
	sampleOverhead = 16
)

// Directory is the part of [kafka.Directory] that a [Meter] uses.
type Directory interface {
	LookupName(name string) (id [16]byte, partitions int32, ok bool)
	RefreshTopics(ctx context.Context, names []string, ids [][16]byte) error
	Views() *view.Image
	ViewState(v *view.View) error
	ListOffsets(ctx context.Context, requests []kafka.OffsetRequest) []kafka.OffsetResponse
}

// Source is the part of [cache.Source] that a [Meter] uses.
type Source interface {
	Fetch(ctx context.Context, q cache.FetchRequest) cache.FetchResponse
	LeaderEpoch(log fetch.Log) int32
	MayCompact(log fetch.Log) bool
}

// Meter measures lag. It is safe for concurrent use. A [Monitor] must run beside it, to free its memory.
type Meter struct {
	directory Directory
	source    Source

	mu          sync.Mutex
	logs        map[fetch.Log]*logState
	deniedUntil map[string]time.Time // by topic
	sampleLimit int                  // records of one sample
	// Rounds and requests have a budget each, so that neither starves the other.
	rounds, requests budget
}

// NewMeter returns a meter that knows no log yet.
func NewMeter(directory Directory, source Source) *Meter {
	return &Meter{
		directory: directory, source: source,
		logs: make(map[fetch.Log]*logState), deniedUntil: make(map[string]time.Time), sampleLimit: maxSampleRecords,
	}
}

// Measure returns the lag of a group now. It returns within 8 s or when ctx ends, with estimates or errors for what it could not read.
func (m *Meter) Measure(ctx context.Context, g Group) GroupLag {
	return m.measure(ctx, []Group{g}, &m.requests)[0]
}

// measurement is one call of [Meter.measure].
type measurement struct {
	*Meter
	budget *budget
	now    time.Time // when the log ends were known
	byLog  map[fetch.Log]*logWork
}

// logWork is the part of a measurement in one log.
type logWork struct {
	fetch.Log
	bounds
	err    error     // why the bounds are unknown
	groups [][]*part // the parts of each group
	last   *GroupLag // whose parts are the last of groups
	state  *logState
	wanted []wanted
}

func (m *Meter) measure(ctx context.Context, groups []Group, b *budget) []GroupLag {
	s := measurement{Meter: m, budget: b, byLog: make(map[fetch.Log]*logWork)}
	metadataErrs := s.refreshMissing(ctx, groups)
	all := make([]GroupLag, len(groups))
	for i := range groups {
		g := &all[i]
		g.Name, g.Members, g.active = groups[i].Name, groups[i].Members, groups[i].Active
		for j := range groups[i].Topics {
			if t := s.addTopic(g, &groups[i].Topics[j], metadataErrs[groups[i].Topics[j].Name]); t.Err != nil || len(t.Partitions) > 0 {
				g.Topics = append(g.Topics, t)
			}
		}
	}
	s.read(ctx, s.findBounds(ctx))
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
			p := &t.Partitions[j]
			for k := range p.parts {
				p.Add(p.parts[k].amount)
			}
			t.Add(p.Amount)
		}
		g.Add(t.Amount)
	}
}

// refreshMissing requests the metadata of topics that are not cached, and returns the errors by topic. The directory refreshes the others
// by itself.
func (s *measurement) refreshMissing(ctx context.Context, groups []Group) map[string]error {
	missing := make(map[string]error)
	for i := range groups {
		for _, t := range groups[i].Topics {
			if _, _, ok := s.directory.LookupName(t.Name); !ok {
				missing[t.Name] = nil
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, offsetsTimeout)
	defer cancel()
	names := slices.Collect(maps.Keys(missing))
	errs := slices.Repeat([]error{s.directory.RefreshTopics(ctx, names, nil)}, len(names))
	if len(names) > 1 && errors.Is(errs[0], kerr.TopicAuthorizationFailed) {
		// The error does not say which topic is denied, and those that merely do not exist must not make their groups' lag unknown.
		var lookups sync.WaitGroup
		for i := range names { // all at once, so that they share requests
			lookups.Go(func() { errs[i] = s.directory.RefreshTopics(ctx, names[i:i+1], nil) })
		}
		lookups.Wait()
	}
	for i, name := range names {
		missing[name] = errs[i]
	}
	return missing
}

// addTopic divides a group's topic into parts, and adds them to their logs.
func (s *measurement) addTopic(g *GroupLag, t *Topic, metadataErr error) TopicLag {
	out := TopicLag{Name: t.Name}
	id, partitions, ok := s.directory.LookupName(t.Name)
	v := s.directory.Views().Named(t.Name)
	switch {
	case v != nil:
		id, partitions = v.ID, v.Size()
		if err := s.directory.ViewState(v); err != nil {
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
	steps := t.stepsByPartition(id, partitions)
	for _, partition := range slices.Sorted(maps.Keys(steps)) {
		p, log := PartitionLag{Partition: partition}, fetch.Log{Topic: t.Name, TopicID: id, Partition: partition}
		switch {
		case v == nil && ok:
			p.parts = partsOf(steps[partition], t.cuts[partition], selection{})
		case v != nil && v.Has(partition):
			b := v.Bucket(partition)
			log, p.parts = b.Log, partsOf(steps[partition], t.cuts[partition], selection{rule: b.Rule, bucket: b.Index})
		default:
			continue
		}
		s.addParts(g, log, p.parts)
		out.Partitions = append(out.Partitions, p)
	}
	return out
}

// stepsByPartition returns the progress in the partitions of the present topic of the name.
func (t *Topic) stepsByPartition(id [16]byte, partitions int32) map[int32][]Step {
	steps := make(map[int32][]Step, len(t.Positions))
	for _, p := range t.Positions {
		if p.ID == id || steps[p.Partition] == nil && (p.ID == [16]byte{} || id == [16]byte{}) {
			steps[p.Partition] = p.Steps
		}
	}
	for partition := int32(0); t.Whole && partition < partitions; partition++ {
		if steps[partition] == nil {
			steps[partition] = []Step{{0, -1}}
		}
	}
	return steps
}

// partsOf divides the records of a real partition, or of one bucket of it, at the steps and the cuts.
func partsOf(steps []Step, cuts []uint32, of selection) []part {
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
		parts[i] = part{selection: selection{of.rule, of.bucket, step.Lo, math.MaxUint32}, from: max(0, step.Offset)}
		if i > 0 {
			parts[i-1].hi = step.Lo - 1
		}
	}
	return parts
}

func (s *measurement) addParts(g *GroupLag, log fetch.Log, parts []part) {
	w := s.byLog[log]
	if w == nil {
		w = &logWork{Log: log}
		s.byLog[log] = w
	}
	if w.last != g {
		w.last, w.groups = g, append(w.groups, nil)
	}
	for i := range parts {
		parts[i].unattended = g.Members == 0
		w.groups[len(w.groups)-1] = append(w.groups[len(w.groups)-1], &parts[i])
	}
}

// findBounds requests the bounds of all logs at once, and returns the logs in which some group is behind the end.
func (s *measurement) findBounds(ctx context.Context) (behind []*logWork) {
	logs := slices.Collect(maps.Values(s.byLog))
	ends := s.listOffsets(ctx, logs, kafka.OffsetRequest{At: kafka.AtLatest})
	s.now = time.Now()
	for i, w := range logs {
		w.end = ends[i].Offset
		if s.observe(w); w.err == nil && w.checkOffsets() {
			behind = append(behind, w)
		}
	}
	others := s.listOffsets(ctx, behind, kafka.OffsetRequest{At: kafka.AtEarliest}, kafka.OffsetRequest{At: kafka.AtLatest, Committed: true})
	for i, w := range behind {
		w.start, w.stable = others[2*i].Offset, min(others[2*i+1].Offset, w.end)
	}
	return slices.DeleteFunc(behind, func(w *logWork) bool { return w.err != nil })
}

// checkOffsets reports whether some group is behind the end of the log.
//
// An offset beyond the end is left from a log that was truncated, restored or recreated. Members read on from their own positions. Without
// any, the next one will get OFFSET_OUT_OF_RANGE, so the partition counts like one without an offset.
func (w *logWork) checkOffsets() (behind bool) {
	for _, parts := range w.groups {
		for _, p := range parts {
			if p.refused = p.unattended && p.from > w.end; p.refused {
				p.from = 0
			}
			behind = behind || p.from < w.end
		}
	}
	return behind
}

// listOffsets sends each kind of request for each log. A failure makes the lag in its log unknown.
func (s *measurement) listOffsets(ctx context.Context, logs []*logWork, kinds ...kafka.OffsetRequest) []kafka.OffsetResponse {
	requests := make([]kafka.OffsetRequest, 0, len(logs)*len(kinds))
	for _, w := range logs {
		for _, q := range kinds {
			q.Topic, q.ID, q.Partition = w.Topic, w.TopicID, w.Partition
			requests = append(requests, q)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, offsetsTimeout)
	defer cancel()
	responses := s.directory.ListOffsets(ctx, requests)
	for i, r := range responses {
		if w := logs[i/len(kinds)]; r.Err != nil && w.err == nil {
			w.fail(r.Err)
		}
	}
	return responses
}

func (w *logWork) fail(err error) {
	if errors.Is(err, context.DeadlineExceeded) {
		err = errors.New("its leader did not respond in time")
	}
	w.err = fmt.Errorf("cannot list the offsets of partition %d of %s: %w", w.Partition, w.Topic, err)
	for _, parts := range w.groups {
		for _, p := range parts {
			p.amount.Err = w.err
		}
	}
}

// observe notes the end of a log. If that is unknown it keeps the log's marks, so that ages do not start again after an outage.
func (s *measurement) observe(w *logWork) {
	epoch := s.source.LeaderEpoch(w.Log)
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.state = s.logs[w.Log]; w.state == nil {
		w.state = new(logState)
		s.logs[w.Log] = w.state
	}
	if w.state.used = s.now; w.err == nil {
		w.state.observe(epoch, w.end, s.now)
	}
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
		// Shorter samples would save little, and say nothing. Searches and marks stay, since the ages come from them.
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
