package lag

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/ops/lag/stall"
)

const (
	// HistoryLength is how far back a group's history goes.
	HistoryLength = 10 * time.Minute
	// historyStep bounds the points of a history, whatever the interval.
	historyStep = 4 * time.Second
	// MaxHistories is how many groups have a history: those that come first in [Round.Ranked].
	MaxHistories = 2000
	// activeFor is how long a group ranks as active after its last commit, or after its last member has left. That is when its lag matters most.
	activeFor = time.Hour
	// partitionsPerInterval stretches the pause: it is one interval longer for each so many partitions of groups.
	partitionsPerInterval = 100_000
	// unusedFor is how long a meter keeps samples that no measurement needs.
	unusedFor = 30 * time.Second
	// maxDelay is how long after the end of its pause a round is still served. The next one may be held up by a stalled disk.
	maxDelay = 30 * time.Second
)

// Point is a group's lag at one time.
type Point struct {
	Time    time.Time
	Records int64         // -1: unknown
	Age     time.Duration // -1: unknown
}

// Pair is the lag of a group in one of its topics.
type Pair struct {
	Group *GroupLag
	Topic *TopicLag
}

func (p Pair) compare(o Pair) int {
	if c := cmp.Or(trueFirst(p.Group.isActive(), o.Group.isActive()), p.Topic.compare(&o.Topic.Amount)); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(p.Group.Name, o.Group.Name), cmp.Compare(p.Topic.Name, o.Topic.Name))
}

// Round is the lag of all groups at one time. It is immutable.
type Round struct {
	// Ranked has each topic of each group, in the order in which alerts need them. First come the groups that have had members or have
	// committed within the last hour, then the others. Among each, unknown lag comes first, and then the oldest records.
	Ranked []Pair
	Survey Survey

	byName  map[string]*GroupLag
	history map[string][]Point
	watches map[string]*stall.Watch
	expires time.Time
}

// Group returns a group's lag, nil if the round does not have it.
func (r *Round) Group(name string) *GroupLag { return r.byName[name] }

// History returns a group's lag in this and earlier rounds, oldest first. The caller does not change it.
func (r *Round) History(name string) []Point { return r.history[name] }

// Monitor measures all groups at an interval.
type Monitor struct {
	Meter *Meter
	// Groups returns all groups, or an error if this daemon does not lead.
	Groups func(ctx context.Context) ([]Group, error)
	// Interval is the pause between two rounds; 0: there are none.
	Interval time.Duration

	last atomic.Pointer[Round]
}

// Last returns the last round. It is empty if there is no recent one.
func (m *Monitor) Last() *Round {
	if r := m.last.Load(); r != nil && time.Now().Before(r.expires) {
		return r
	}
	return new(Round)
}

// Run works until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	for pause := cmp.Or(m.Interval, unusedFor); await.Sleep(ctx, pause); {
		began := time.Now()
		if m.Interval > 0 {
			pause = m.round(ctx)
		}
		m.Meter.sweep(began.Add(-unusedFor))
	}
}

// round measures all groups, and returns the pause before the next round.
func (m *Monitor) round(ctx context.Context) (pause time.Duration) {
	groups, err := m.Groups(ctx)
	if err != nil {
		m.last.Store(nil)
		return m.Interval
	}
	all := m.Meter.measure(ctx, groups, &m.Meter.rounds)
	before := cmp.Or(m.last.Load(), new(Round))
	now := time.Now()
	partitions := 0
	r := &Round{byName: make(map[string]*GroupLag, len(all)), history: make(map[string][]Point), watches: make(map[string]*stall.Watch)}
	r.Survey = Survey{Began: cmp.Or(before.Survey.Began, now), Stalls: make(map[string][]stall.Stall), Doubts: make(map[string][]stall.Stall)}
	for i := range all {
		g := &all[i]
		if w := g.watched(before.watches[g.Name]); w != nil {
			r.watches[g.Name] = w
			r.Survey.add(g, w)
		}
		if len(g.Topics) == 0 {
			continue
		}
		for j := range g.Topics {
			partitions += len(g.Topics[j].Partitions)
			g.Topics[j].Partitions = nil
			r.Ranked = append(r.Ranked, Pair{g, &g.Topics[j]})
		}
		r.byName[g.Name] = g
	}
	slices.SortFunc(r.Ranked, Pair.compare)
	for _, p := range r.Ranked {
		if g := p.Group; len(r.history) < MaxHistories && r.history[g.Name] == nil {
			r.history[g.Name] = extend(before.history[g.Name], g)
		}
	}
	pause = m.Interval * time.Duration(1+partitions/partitionsPerInterval)
	r.expires = now.Add(pause + m.Meter.Directory.Patience(maxDelay))
	m.last.Store(r)
	return pause
}

// extend appends a point. Earlier rounds share the array, and do not see beyond their own length.
func extend(history []Point, g *GroupLag) []Point {
	for len(history) > 0 && g.Time.Sub(history[0].Time) > HistoryLength {
		history = history[1:]
	}
	if n := len(history); n > 0 && g.Time.Sub(history[n-1].Time) < historyStep {
		return history
	}
	p := Point{Time: g.Time, Records: -1, Age: -1}
	if g.Err == nil {
		p.Records = g.Records()
	}
	if age, ok := g.Age(g.Time); ok {
		p.Age = age
	}
	return append(history, p)
}
