package fencing

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
	"github.com/coordinatord/coordinatord/raftstore"
)

const (
	// searchTimeout bounds the reads of logs for some gaps.
	searchTimeout = 3 * time.Second
	// silencePatience is how long nothing is decided without the runs of a daemon that does not respond, unless it is known to be down. It
	// may only be stalled, and a lost mark repeats records.
	silencePatience = 10 * time.Second
)

// opClaim asks the leader for the verdicts on some claims.
var opClaim = admin.Op[claimRequest, claimResponse]{Name: "lane-claim", Place: admin.Leader}

type claimRequest struct {
	Claims []byte `json:"claims,omitempty"`
}

type claimResponse struct {
	Verdicts []verdict `json:"verdicts,omitempty"`
}

// verdict is a [mark.Verdict].
type verdict struct {
	Admitted bool  `json:"admitted,omitempty"`
	From     int64 `json:"from,omitempty"`
	To       int64 `json:"to,omitempty"`
}

func (svc *Service) serveClaim(ctx context.Context, req claimRequest) (resp claimResponse, err error) {
	claims, err := mark.ReadClaims(req.Claims)
	if err != nil {
		return resp, admin.ErrMalformed
	}
	var r event.ClaimLanesResult
	decide := func(final bool) []mark.Gap {
		r, err = svc.cfg.Machine().ClaimLanes(ctx, claims, final)
		return r.Gaps
	}
	recheck := func() []mark.Gap { return decide(false) }
	if recheck() != nil && svc.Prove(ctx, recheck) && r.Gaps != nil && svc.findOthers(ctx, req, claims) {
		decide(true)
	}
	if errors.Is(err, coordinator.ErrNotLeading) {
		return resp, raftstore.ErrNotLeader
	}
	for _, v := range r.Verdicts {
		resp.Verdicts = append(resp.Verdicts, verdict(v))
	}
	return resp, err
}

// findOthers fills in [mark.Claim.OthersIdle], and reports whether all daemons that are not known to be down have responded.
func (svc *Service) findOthers(ctx context.Context, req claimRequest, claims []mark.Claim) (complete bool) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	others := admin.AtAll(svc.node.Peers(), func(c *admin.Client) idleResponse {
		r, _ := opIdle.At(ctx, c, req) // after an error it is empty
		return r
	})
	own, _ := svc.serveIdle(ctx, req) // the request has been decoded before
	for i := range claims {
		claims[i].OthersIdle = own.Idle[i]
	}
	for _, r := range others() {
		if len(r.Idle) != len(claims) {
			return false
		}
		for i := range claims {
			claims[i].OthersIdle = min(claims[i].OthersIdle, r.Idle[i])
		}
	}
	return true
}

// Prove implements coordinator.Prover. It tries the cheapest source first.
func (svc *Service) Prove(ctx context.Context, recheck func() []mark.Gap) bool {
	svc.mu.Lock()
	own, _ := svc.ledger.List(false, 0, listBytes)
	svc.mu.Unlock()
	term, err := svc.cfg.Machine().LanesServed(event.LanesServed{Runs: own})
	if err != nil {
		return false
	}
	if recheck() == nil {
		return true
	}
	awaited, err := svc.collect(term)
	if err != nil {
		return false
	}
	gaps := recheck()
	if gaps == nil {
		return true
	}
	empty, conclusive := svc.search(ctx, gaps)
	_, err = svc.cfg.Machine().LanesServed(event.LanesServed{Runs: empty})
	if gaps = recheck(); err != nil || gaps == nil || conclusive && !awaited {
		return err == nil
	}
	reason := "Kafka has not shown in time whether the lane has records in between"
	if awaited {
		reason = "a daemon that may have served them does not respond"
	}
	svc.delays.Warn("a commit or fetch of a lane has to wait, since its offsets are not known to be served", zap.String("topic", gaps[0].Place.Topic),
		zap.Int32("partition", gaps[0].Place.Lane.Partition), zap.Stringer("range", gaps[0].Place.Lane.Range),
		zap.Int64("offset", gaps[0].From), zap.Int64("last_offset", gaps[0].To-1), zap.String("reason", reason))
	return false
}

// collector is the leader's state of its rounds, in each of which it asks all daemons for their runs. Callers share a round.
type collector struct {
	begun atomic.Uint64 // counts the rounds

	mu      sync.Mutex // is held during a round
	done    uint64     // the last round that has succeeded
	awaited bool       // it has missed a daemon that may yet respond
	term    uint64
	daemons map[uint64]*daemon // by node id, with this one
}

// daemon is the leader's knowledge of the ledger of a node.
type daemon struct {
	line     admin.Line
	recalled bool      // the machine has all its runs from before this term
	missedAt time.Time // of the first of the last rounds in which it has not responded; zero: it has
}

func (c *collector) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forget()
}

func (c *collector) forget() {
	for _, d := range c.daemons {
		d.line.Close()
	}
	c.daemons, c.done = make(map[uint64]*daemon), 0
}

// follow makes the collector have exactly the daemons with these ids.
func (c *collector) follow(ids map[uint64]bool) {
	maps.DeleteFunc(c.daemons, func(id uint64, d *daemon) bool {
		if !ids[id] {
			d.line.Close()
		}
		return !ids[id]
	})
	for id := range ids {
		if c.daemons[id] == nil {
			c.daemons[id] = new(daemon)
		}
	}
}

// listing is the response of one daemon.
type listing struct {
	id     uint64
	runs   []mark.Run
	covers time.Duration
	err    error
}

// collect returns once the machine has the runs that the daemons had at the call, and their coverage. awaited says that some are missing,
// and may yet come.
func (svc *Service) collect(term uint64) (awaited bool, err error) {
	c := &svc.collector
	needed := c.begun.Load() + 1
	c.mu.Lock()
	defer c.mu.Unlock()
	if term < c.term {
		return false, coordinator.ErrNotLeading
	}
	if term > c.term {
		c.forget()
		c.term = term
	}
	if c.done >= needed {
		return c.awaited, nil
	}
	round := c.begun.Add(1)
	peers := svc.node.Peers()
	listings := svc.listAll(peers)
	ev, now := event.LanesServed{Coverage: &mark.Coverage{For: mark.Never}}, time.Now()
	for id, d := range c.daemons {
		l, responded := listings[id]
		if responded {
			ev.Runs, d.missedAt = append(ev.Runs, l.runs...), time.Time{}
			ev.Coverage.For = min(ev.Coverage.For, l.covers)
			continue
		}
		if d.missedAt.IsZero() {
			d.missedAt = now
		}
		ev.Coverage.For, ev.Coverage.Absent = min(ev.Coverage.For, now.Sub(d.missedAt)), true
		awaited = awaited || now.Sub(d.missedAt) < silencePatience && slices.ContainsFunc(peers, func(p *admin.Client) bool { return p.ID == id })
	}
	if taken, err := svc.cfg.Machine().LanesServed(ev); err != nil || taken != term {
		return false, coordinator.ErrNotLeading
	}
	for id := range listings {
		c.daemons[id].recalled = true
	}
	c.done, c.awaited = round, awaited
	return awaited, nil
}

// listAll returns the listings of the daemons that respond, by node id. The caller holds the collector's lock.
func (svc *Service) listAll(peers []*admin.Client) map[uint64]listing {
	// The round serves other callers too, so it does not end with the context of the first.
	ctx, cancel := context.WithTimeout(context.Background(), peerTimeout)
	defer cancel()
	c, self := &svc.collector, svc.node.ID()
	ids := map[uint64]bool{self: true}
	if svc.node.Clustered() {
		_, members := svc.node.Membership()
		for _, m := range members {
			ids[m.ID] = true
		}
	}
	for _, p := range peers {
		ids[p.ID] = true
	}
	c.follow(ids)
	others := admin.AtAll(peers, func(p *admin.Client) listing {
		return c.list(p.ID, func(req runsRequest) (runsResponse, error) { return opRuns.Along(ctx, &c.daemons[p.ID].line, p, req) })
	})
	own := c.list(self, func(req runsRequest) (runsResponse, error) { return svc.serveRuns(ctx, req) })
	listings := make(map[uint64]listing)
	for _, l := range append(others(), own) {
		if l.err == nil {
			listings[l.id] = l
		}
	}
	return listings
}

// list gets all parts of the runs of a daemon.
func (c *collector) list(id uint64, ask func(runsRequest) (runsResponse, error)) listing {
	l, req := listing{id: id}, runsRequest{Term: c.term, Recall: !c.daemons[id].recalled}
	for {
		r, err := ask(req)
		if err != nil {
			return listing{err: err}
		}
		runs, err := mark.ReadRuns(r.Runs)
		if err != nil {
			return listing{err: err}
		}
		l.runs, l.covers = append(l.runs, runs...), r.Covers
		if r.Next == 0 {
			return l
		}
		req.After = r.Next
	}
}

// search returns the beginnings of some gaps that have no record of their lanes. A client may pass those: it may have sought to the log end
// while it had no backlog, or commit the high watermark. Aborted and deleted records do not count. conclusive says that the rest of each gap
// has a record, or lies beyond the log.
func (svc *Service) search(ctx context.Context, gaps []mark.Gap) (empty []mark.Run, conclusive bool) {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	conclusive = true
	for len(gaps) > 0 {
		queries := make([]cursor.Query, len(gaps))
		for i, g := range gaps {
			queries[i] = cursor.Query{
				Log: fetch.Log{Topic: g.Place.Topic, TopicID: g.Place.ID, Partition: g.Place.Lane.Partition}, Committed: true,
				Cursors: []fetch.Cursor{{Selector: fetch.Slots(g.Place.Lane.Range).By(g.Place.Order), From: max(g.From, 0)}},
			}
		}
		var open []mark.Gap
		for i, r := range svc.cfg.LookUp(ctx, queries) {
			g := gaps[i]
			if r.Code != 0 {
				conclusive = false
				continue
			}
			if g.From < r.Bounds.Start && r.Bounds.Start > 0 {
				empty = append(empty, mark.Run{Reader: mark.Reader{Place: g.Place}, Kind: mark.Deleted, From: g.From, To: r.Bounds.Start})
			}
			next := r.Next[0]
			to := max(next.Offset, r.Bounds.Start)
			empty = append(empty, mark.Run{Reader: mark.Reader{Place: g.Place}, Kind: mark.Empty, From: g.From, To: max(g.From, min(to, g.To))})
			switch {
			case to >= g.To, to >= r.Bounds.Stable, to == next.Offset && (next.Found && !next.Lost || next.Refused != ""):
			case to > g.From:
				open = append(open, mark.Gap{Place: g.Place, From: to, To: g.To})
			default:
				conclusive = false
			}
		}
		gaps = open
	}
	return empty, conclusive
}
