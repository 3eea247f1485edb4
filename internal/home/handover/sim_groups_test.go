package handover

import (
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
)

const (
	partitions = 4
	// quiet is a partition without a commit, which pods start at its end. Its first record arrives in the pause of a takeover.
	quiet    = partitions - 1
	noOffset = -1

	session    = 45 * time.Second
	txnTimeout = 20 * time.Second
)

type offsets [partitions]int

// coordinator models a group at one home. A partition goes to its next owner once the last has released it, or is no member.
type coordinator struct {
	members []*member
	owners  [partitions]*member
	offsets offsets
	staged  []stagedOffset
	closed  bool
}

type member struct {
	Member
	heard time.Time
}

type stagedOffset struct {
	pod               *pod
	instance          string
	partition, offset int
	ends              time.Time
}

func (c *coordinator) remove(gone func(*member) bool) {
	c.members = slices.DeleteFunc(c.members, gone)
	for p, owner := range c.owners {
		if !c.has(owner) {
			c.owners[p] = nil
		}
	}
}

func (c *coordinator) has(m *member) bool { return slices.Contains(c.members, m) }

func (c *coordinator) target(partition int) *member { return c.members[partition%len(c.members)] }

func (c *coordinator) unstable(partition int) bool {
	return slices.ContainsFunc(c.staged, func(s stagedOffset) bool { return s.partition == partition })
}

func (c *coordinator) endTransactions(now time.Time) {
	c.staged = slices.DeleteFunc(c.staged, func(s stagedOffset) bool {
		if s.pod.killed {
			return now.Sub(s.ends) >= txnTimeout
		}
		if now.Before(s.ends) {
			return false
		}
		c.offsets[s.partition] = max(c.offsets[s.partition], s.offset)
		return true
	})
}

func (c *coordinator) group(kind podKind) (g Group) {
	for _, m := range c.members {
		g.Members = append(g.Members, m.Member)
		g.Spec = home.Spec{Topics: []string{"t"}, ClientIDs: []string{"c"}}
		if kind.bound {
			g.Bound = "its assignor sends data of its own"
		}
	}
	return g
}

// copyFrom takes all offsets that the other side has.
func (c *coordinator) copyFrom(other *coordinator) {
	for p, offset := range other.offsets {
		if offset != noOffset {
			c.offsets[p] = offset
		}
	}
}

// podKind is the part of a protocol that matters to a hand-over.
type podKind struct {
	name          string
	beat          time.Duration
	rounds        int  // requests from the order to revoke until the gateway notes the release
	eager         bool // a rebalance revokes all partitions
	static        bool // it stops without leaving
	transactional bool // its offsets stay staged for a while, also beyond a revocation
	bound         bool
}

var podKinds = []podKind{
	{name: "eager", beat: 3 * time.Second, rounds: 1, eager: true},
	{name: "cooperative", beat: 3 * time.Second, rounds: 2},
	{name: "static", beat: 3 * time.Second, rounds: 1, eager: true, static: true},
	{name: "consumer", beat: 5 * time.Second, rounds: 2},
	{name: "transactional", beat: time.Second, rounds: 1, eager: true, transactional: true},
	{name: "bound", beat: 3 * time.Second, rounds: 1, eager: true, bound: true},
}

type gateway struct {
	record home.Record // may be old
	seen   map[string]Sighting
}

// pod is a consumer that commits at a revocation.
type pod struct {
	*world
	slot    int
	gateway *gateway // nil: it connects to Kafka
	killed  bool
	// busyUntil is the end of a long record. The pod keeps its session meanwhile, but cannot revoke for a gateway.
	busyUntil time.Time

	home     *coordinator
	member   *member
	holds    [partitions]bool
	position offsets
	dirty    [partitions]bool
	asked    int // requests since the order to revoke
	due      time.Time
	answered time.Time
}

// route returns the coordinator that serves the pod's next request, or nil.
func (p *pod) route() (*coordinator, home.Record) {
	if p.gateway == nil {
		return &p.kafka, home.Record{}
	}
	switch r := p.gateway.record; {
	case r.Phase == home.None && p.lasts(p.copyDeleted):
		return &p.kafka, r
	case r.Phase.AtKafka() && !p.cut():
		return &p.kafka, r
	case !r.Phase.AtKafka() && p.leader != nil && !p.record.Phase.AtKafka():
		return &p.daemon, r
	}
	return nil, home.Record{}
}

func (p *pod) consume() {
	if p.now.Sub(p.answered) >= session {
		p.lose()
	}
	for i, held := range p.holds {
		if held && p.position[i] < p.ends[i] && (p.gateway == nil || !p.cut()) {
			p.position[i]++
			p.dirty[i] = true
			p.handled[i] = max(p.handled[i], p.position[i])
		}
	}
}

func (p *pod) lose() {
	p.member = nil
	clear(p.holds[:])
	clear(p.dirty[:])
}

func (p *pod) request() {
	p.due = p.now.Add(p.between(tick, time.Second))
	c, route := p.route()
	if c == nil {
		return
	}
	p.answered = p.now
	if !c.has(p.member) {
		p.lose()
		if route.Phase.Revokes() || c == &p.daemon && !p.admits() {
			return
		}
		if p.gateway != nil && route.Phase == home.OnKafka && p.record.Phase != home.OnKafka && p.now.Sub(p.leftKafka) >= routeDelay {
			p.mayRepeat = true // its gateway has missed a takeover, so the pod is fenced before it commits
		}
		p.join(c)
	}
	p.member.heard = p.now
	p.commit()
	sighting := Sighting{At: p.now}
	if !route.Phase.Revokes() && !p.isOrdered(route) {
		p.asked = 0
		p.reconcile()
		p.due = p.now.Add(p.kind.beat)
	} else if p.asked++; p.asked > p.kind.rounds && !p.now.Before(p.busyUntil) {
		clear(p.holds[:]) // the home does not learn of it
		sighting.Released = route.Epoch
	}
	if p.gateway != nil {
		p.gateway.seen[p.member.ID] = sighting
	}
}

func (p *pod) join(c *coordinator) {
	p.joins++
	p.home = c
	p.member = &member{ID: strconv.Itoa(p.joins)}
	if p.kind.static {
		p.member.Instance = strconv.Itoa(p.slot)
		c.remove(func(m *member) bool { return m.Instance == p.member.Instance })
	}
	c.members = append(c.members, p.member)
}

func (p *pod) commit() {
	for i, dirty := range p.dirty {
		switch {
		case !dirty:
		case p.kind.transactional:
			p.home.staged = append(p.home.staged, stagedOffset{p, p.member.Instance, i, p.position[i], p.now.Add(p.between(tick, 3*time.Second))})
		default:
			p.home.offsets[i] = p.position[i]
		}
	}
	clear(p.dirty[:])
}

func (p *pod) reconcile() {
	c := p.home
	for i, owner := range c.owners {
		if owner == p.member && c.target(i) != p.member {
			c.owners[i], p.holds[i] = nil, false
			if p.kind.eager {
				clear(p.holds[:])
			}
		}
	}
	if c == &p.kafka && p.guardAtKafka() {
		return
	}
	for i, owner := range c.owners {
		if c.target(i) == p.member && (owner == nil || owner == p.member) && !p.holds[i] && !c.unstable(i) {
			c.owners[i] = p.member
			p.start(i)
		}
	}
}

// start is where the promises are checked.
func (p *pod) start(partition int) {
	at := p.home.offsets[partition]
	if at == noOffset {
		at = p.ends[partition]
	}
	elsewhere := func(other *pod) bool { return other.holds[partition] && other.home != p.home }
	switch {
	case at > p.handled[partition]:
		p.violate("partition %d skips from %d to %d", partition, p.handled[partition], at)
	case slices.ContainsFunc(p.pods, elsewhere) && !p.mayOverlap():
		p.violate("partition %d has an owner on both sides", partition)
	case at < p.handled[partition] && !p.mayRepeat:
		p.violate("partition %d repeats from %d to %d", partition, at, p.handled[partition])
	}
	p.restore.started(partition, at)
	p.holds[partition], p.position[partition] = true, at
	p.quietFetched = p.quietFetched || partition == quiet && p.gateway != nil
}

// stop reports false while the pod cannot send its last commit.
func (p *pod) stop() bool {
	c, _ := p.route()
	if c == nil {
		return false
	}
	if c.has(p.member) {
		p.commit()
		c.remove(func(m *member) bool { return m == p.member && !p.kind.static })
	}
	return true
}
