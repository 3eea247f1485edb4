package ranges_test

import (
	"math"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
)

// fenced is an option of a [laneWorld] whose consumers fetch their lanes through the fence.
func fenced(c *group.Config) { c.Lanes.Fenced = true }

// gateway is the daemon through which they fetch. It reports its runs only when the leader asks.
type gateway struct {
	w          *laneWorld
	ledger     *mark.Ledger
	tracks     map[any]*mark.Tracks // by connection
	recalledBy *group.Machine
	refusals   int // of commits
}

func (w *laneWorld) startGateway() {
	w.gateway = &gateway{w: w, ledger: mark.NewLedger(w.Now), tracks: make(map[any]*mark.Tracks)}
}

// fetch passes the fence. gw may be nil.
func (gw *gateway) fetch(conn any, client lane.Client, l lane.Lane, offset int64) *mark.Fetch {
	if gw == nil {
		return &mark.Fetch{Admission: mark.Admitted}
	}
	w := gw.w
	if gw.tracks[conn] == nil {
		gw.tracks[conn] = new(mark.Tracks)
	}
	f := &mark.Fetch{Reader: mark.Reader{Client: client, Place: mark.Place{Topic: "t", ID: w.id, Lane: l, Order: w.Leader.Image().Group(w.group).Order}}, Offset: offset}
	f.Track = gw.tracks[conn].Of(gw.ledger, &f.Reader)
	if f.Track.Admits(offset, false, w.Now) {
		f.Admission = mark.Admitted
		return f
	}
	c, due := f.Track.Claim(offset, w.Now)
	if !due {
		return f
	}
	r := gw.claim(c, false)
	if r.Gaps != nil {
		gw.prove(r.Gaps)
		c.OthersIdle = gw.ledger.Idle(c.Reader, w.Now)
		r = gw.claim(c, true)
	}
	f.Track.Decided(offset, r.Verdicts[0], w.Now)
	if r.Verdicts[0].Admitted {
		f.Admission = mark.Admitted
	}
	return f
}

func (gw *gateway) claim(c mark.Claim, final bool) event.ClaimLanesResult {
	req := gw.w.Request("claim")
	gw.w.do(event.ClaimLanes{Req: req, Claims: []mark.Claim{c}, Final: final})
	return gw.w.replies[req].(event.ClaimLanesResult)
}

// serve notes the response to a fetch. gw may be nil.
func (gw *gateway) serve(f *mark.Fetch, reached int64) {
	if gw != nil {
		f.Reached = reached
		f.Note(gw.w.Now)
	}
}

// beforeCommit does what the machine's owner must. gw may be nil.
func (gw *gateway) beforeCommit(c *event.Commit) {
	if gw == nil {
		return
	}
	if gaps := gw.w.Leader.Unproven(c); gaps != nil {
		gw.prove(gaps)
	}
}

func (gw *gateway) prove(gaps []mark.Gap) {
	w := gw.w
	runs, _ := gw.ledger.List(gw.recalledBy != w.Leader, 0, math.MaxInt)
	gw.recalledBy = w.Leader
	gw.ledger.Take(math.MaxInt)
	gw.ledger.Reported()
	for _, g := range gaps {
		runs = append(runs, mark.Run{Reader: mark.Reader{Place: g.Place}, Kind: mark.Empty, From: g.From, To: min(g.To, w.next(g.Place.Lane.Range, g.From))})
	}
	w.do(event.LanesServed{Runs: runs, Coverage: &mark.Coverage{For: gw.ledger.Covers(w.Now)}})
}
