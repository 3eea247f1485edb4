package migrate

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/coordinator"
)

const (
	// A consumer that assigns its own partitions is no member, so each of its requests is one to an empty group. A known group has
	// burstLooks for its commits, and as many for its reads. Then it earns one in each interval.
	burstLooks     = 4
	commitInterval = time.Minute
	readInterval   = time.Second
	// outageBackoff is how long a known group goes without looks after one that Kafka did not answer.
	outageBackoff = 10 * time.Second
	// startTimeout bounds the time from a group's first join until the image has the group.
	startTimeout = 5 * time.Minute
	// waitTimeout is how long a group counts as waiting after its last refused request.
	waitTimeout = time.Minute
)

// pace holds the leader's memory of recent looks. Its size follows the groups that clients have used in the last minutes.
type pace struct {
	mu       sync.Mutex
	groups   map[string]*paced
	flights  map[string]*flight
	timeouts map[patience]time.Time // since the last look that Kafka has answered
}

type paced struct {
	touched        time.Time
	commits, reads time.Time // when the whole burst is available again
	started, blind time.Time // of the last join that was admitted; and of the last for which Kafka did not answer
	refused        time.Time
	refusal        error // nil: the last request was admitted
}

// flight is a look that may write records. A group has one at a time.
type flight struct {
	use  coordinator.Use
	done chan struct{}
	err  error // valid after done
}

func newPace() *pace {
	return &pace{groups: make(map[string]*paced), flights: make(map[string]*flight), timeouts: make(map[patience]time.Time)}
}

func (p *pace) update(now time.Time, name string, change func(*paced)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	g := p.groups[name]
	if g == nil {
		g = new(paced)
		p.groups[strings.Clone(name)] = g
	}
	g.touched = now
	change(g)
}

// skips reports whether a request goes without a look.
func (p *pace) skips(now time.Time, name string, use coordinator.Use, stored bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	g := p.groups[name]
	if g == nil || g.refusal != nil && use != coordinator.ToRead {
		return false
	}
	switch use {
	case coordinator.ToCommit:
		return stored && g.commits.Sub(now) > (burstLooks-1)*commitInterval
	case coordinator.ToRead, coordinator.ToReadStable:
		return stored && g.reads.Sub(now) > (burstLooks-1)*readInterval
	case coordinator.ToRejoin, coordinator.ToResume:
		return now.Sub(g.started) < startTimeout
	case coordinator.ToJoin:
		return now.Sub(g.blind) < outageBackoff
	case coordinator.ToDelete:
	}
	return false
}

// admitted notes a request that may go on, and for which Kafka has no offsets left to take.
func (p *pace) admitted(now time.Time, name string, use coordinator.Use) {
	spend := func(full time.Time, interval time.Duration) time.Time {
		return now.Add(max(full.Sub(now), 0) + interval)
	}
	p.update(now, name, func(g *paced) {
		switch use {
		case coordinator.ToCommit:
			g.commits, g.refusal = spend(g.commits, commitInterval), nil
		case coordinator.ToRead, coordinator.ToReadStable:
			g.reads = spend(g.reads, readInterval)
		case coordinator.ToJoin, coordinator.ToRejoin:
			g.started, g.refusal = now, nil
		case coordinator.ToResume, coordinator.ToDelete:
		}
	})
}

func (p *pace) ended(now time.Time, kind patience, timedOut bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if timedOut {
		p.timeouts[kind] = now
	} else {
		clear(p.timeouts)
	}
}

func (p *pace) backsOff(now time.Time, kind patience) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return kind.backoff > 0 && now.Sub(p.timeouts[kind]) < kind.backoff
}

// waiting returns the groups whose last join or commit was refused, with the reasons.
func (p *pace) waiting(now time.Time) map[string]error {
	p.mu.Lock()
	defer p.mu.Unlock()
	reasons := make(map[string]error)
	for name, g := range p.groups {
		if err := g.waitsFor(now); err != nil {
			reasons[name] = err
		}
	}
	return reasons
}

func (p *pace) waitsFor(now time.Time, name string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.groups[name].waitsFor(now)
}

func (g *paced) waitsFor(now time.Time) error {
	if g == nil || now.Sub(g.refused) >= waitTimeout {
		return nil
	}
	return g.refusal
}

func (p *pace) prune(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.groups, func(_ string, g *paced) bool { return now.Sub(g.touched) > startTimeout })
}

// exclusively runs look once no other runs for these groups. Joins, or commits, that arrive during a look share its result.
func (p *pace) exclusively(ctx context.Context, names []string, use coordinator.Use, look func() error) error {
	own := &flight{use: use, done: make(chan struct{})}
	for other := p.begin(names, own); other != nil; other = p.begin(names, own) {
		select {
		case <-other.done:
		case <-ctx.Done():
			return ctx.Err()
		}
		if other.use == use && use != coordinator.ToDelete { // only a deletion names several groups
			return other.err
		}
	}
	own.err = look()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, name := range names {
		delete(p.flights, name)
	}
	close(own.done)
	return own.err
}

// begin registers a flight, or returns one that is in its way.
func (p *pace) begin(names []string, f *flight) *flight {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.IndexFunc(names, func(name string) bool { return p.flights[name] != nil }); i >= 0 {
		return p.flights[names[i]]
	}
	for _, name := range names {
		p.flights[name] = f
	}
	return nil
}
