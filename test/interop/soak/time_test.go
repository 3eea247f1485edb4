package soak

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const open = math.MaxInt64 // as the end of a span

// periods are disjoint spans, of which the last may be open. They are safe for concurrent use.
type periods struct {
	mu    sync.Mutex
	spans []oracle.Span
}

// begin opens a span, unless one is open.
func (p *periods) begin() { p.beginAt(testbed.Now()) }

// beginAt is begin for an instant after the last span.
func (p *periods) beginAt(from int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := len(p.spans); n == 0 || p.spans[n-1].To != open {
		p.spans = append(p.spans, oracle.Span{From: from, To: open})
	}
}

// end closes the open span, if there is one.
func (p *periods) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := len(p.spans); n > 0 && p.spans[n-1].To == open {
		p.spans[n-1].To = testbed.Now()
	}
}

func (p *periods) all() []oracle.Span {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.spans)
}

func (p *periods) has(at int64) bool { return p.touches(at, at) }

func (p *periods) touches(from, to int64) bool {
	return slices.ContainsFunc(p.all(), func(s oracle.Span) bool { return s.From <= to && from <= s.To })
}

// outside returns the time between two instants that lies in no span.
func (p *periods) outside(from, to int64) time.Duration {
	rest := to - from
	for _, s := range p.all() {
		rest -= max(0, min(to, s.To)-max(from, s.From))
	}
	return time.Duration(rest) * time.Microsecond
}

// A backlog is work that takes one handler a known time. The zero value is none.
type backlog struct {
	since int64
	takes time.Duration
}

// leftAt returns the time that the work may still take at an instant. It need not advance during faults.
func (b backlog) leftAt(at int64, faults *periods) time.Duration {
	return max(0, b.takes-faults.outside(b.since, at))
}
