package load

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// retryPause is how long a [Steady] waits after a request was refused, or nobody answered.
const retryPause = 10 * time.Millisecond

// SteadyConfig describes a [Steady].
type SteadyConfig struct {
	Group      string
	Topic      string
	Partitions int
	Addrs      []string      // where the coordinator may be
	TLS        *tls.Config   // nil: none
	Session    time.Duration // session timeout of the member; default: SessionTimeout
	Pace       time.Duration // between a commit and the next one
	Replace    int           // a new member takes over after so many commits; 0: never
	Heartbeat  int           // a heartbeat follows so many commits; 0: never
	Strict     bool          // any refusal or lost connection ends Run with an error
	// Forgive counts broken promises instead of failing. Kafka itself may load an old state of a group, and reuse a generation.
	Forgive bool
}

// Steady is a consumer group with one member that goes on committing whatever happens to its coordinator. When a request
// fails, it goes to the next address, fetches the offsets, rejoins if it has to, and commits again. It ends with an error when an
// acknowledged commit is lost.
type Steady struct {
	SteadyConfig

	ledger  Ledger
	member  *Member
	joined  bool
	leaving bool             // the member has asked to leave, and may still be there
	given   map[int32]string // who was given each generation

	mu    sync.Mutex
	tally Tally
	last  time.Time // when a commit was acknowledged last
	watch []watch
}

// watch waits for the first acknowledgement of a commit that was sent after a time.
type watch struct {
	since time.Time
	acked chan<- time.Time
}

// Tally is what a [Steady] has seen.
type Tally struct {
	Commits  int            // that were acknowledged
	Cuts     int            // connections that ended, or that nobody took
	Refusals map[string]int // answers with an error, by Kafka's name for it
	Joins    int            // forced rejoins; Replace causes none
	Broken   int            // promises, where they are forgiven
	Pause    time.Duration  // longest time between two acknowledged commits
}

// Add adds what another one has seen.
func (t *Tally) Add(o Tally) {
	t.Commits += o.Commits
	t.Cuts += o.Cuts
	t.Joins += o.Joins
	t.Broken += o.Broken
	t.Pause = max(t.Pause, o.Pause)
	if t.Refusals == nil {
		t.Refusals = map[string]int{}
	}
	for code, n := range o.Refusals {
		t.Refusals[code] += n
	}
}

// Run goes on until ctx is done, which is no error.
func (g *Steady) Run(ctx context.Context) error {
	g.ledger = Ledger{Group: g.Group, Topic: g.Topic, Partitions: g.Partitions}
	g.given, g.member = map[int32]string{}, g.newMember()
	for at := 0; ctx.Err() == nil; at++ {
		err := g.serve(ctx, g.Addrs[at%len(g.Addrs)])
		if errors.Is(err, ErrBroken) || g.Strict && ctx.Err() == nil {
			return fmt.Errorf("group %s: %w", g.Group, err)
		}
		if ctx.Err() == nil {
			g.note(err)
			pause(ctx, retryPause)
		}
	}
	return nil
}

// Tally returns what was seen so far.
func (g *Steady) Tally() Tally {
	g.mu.Lock()
	defer g.mu.Unlock()
	var t Tally
	t.Add(g.tally)
	return t
}

// Again returns a channel that gets the time at which the first commit is acknowledged that was sent after now.
func (g *Steady) Again() <-chan time.Time {
	acked := make(chan time.Time, 1)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.watch = append(g.watch, watch{time.Now(), acked})
	return acked
}

// ResetTally clears the tally.
func (g *Steady) ResetTally() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.tally = Tally{}
}

func (g *Steady) note(err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		if g.tally.Refusals == nil {
			g.tally.Refusals = map[string]int{}
		}
		g.tally.Refusals[code.Message]++
		return
	}
	g.tally.Cuts++
}

// serve commits over one connection until something fails.
func (g *Steady) serve(ctx context.Context, addr string) error {
	c, err := DialTLS(addr, g.TLS)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	c.Retry = g.Strict // the daemon refuses an OffsetFetch while Kafka is slow, which is no disturbance of the commits
	if err := g.Verify(c); err != nil {
		return err
	}
	c.Retry = false
	for n := 1; ; n++ {
		if g.leaving {
			if err := g.leave(c); err != nil {
				return err
			}
		}
		if !g.joined {
			if err := g.join(c); err != nil {
				return err
			}
		}
		if err := g.commit(c); err != nil {
			return err
		}
		if g.Heartbeat > 0 && n%g.Heartbeat == 0 {
			if err := g.heartbeat(c); err != nil {
				return fmt.Errorf("heartbeat: %w", err)
			}
		}
		g.leaving = g.Replace > 0 && n%g.Replace == 0
		pause(ctx, g.Pace)
	}
}

// Verify requires that every acknowledged commit is there. It must not be called while Run runs.
func (g *Steady) Verify(c *Conn) error {
	// By name: a Kafka broker that has just taken the group over may list partitions twice.
	return g.forgive(g.ledger.VerifyNamed(c))
}

// forgive counts and drops the error of a broken promise if Forgive is set.
func (g *Steady) forgive(err error) error {
	if !g.Forgive || !errors.Is(err, ErrBroken) {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.tally.Broken++
	return nil
}

// join makes the member the only one of the group. Nobody else may ever have had its generation.
func (g *Steady) join(c *Conn) error {
	if err := g.member.JoinAlone(c); err != nil {
		return g.expelled(err)
	}
	who, generation := g.member.ID, g.member.Generation
	if other, ok := g.given[generation]; ok && other != who {
		if err := g.forgive(fmt.Errorf("%w: generation %d was given to %s, and then to %s", ErrBroken, generation, other, who)); err != nil {
			return err
		}
	}
	g.given[generation], g.joined = who, true
	return nil
}

func (g *Steady) leave(c *Conn) error {
	req := kmsg.NewPtrLeaveGroupRequest()
	req.SetVersion(1)
	req.Group, req.MemberID = g.Group, g.member.ID
	resp, err := c.Request(req)
	if err != nil {
		return err
	}
	err = kerr.ErrorForCode(resp.(*kmsg.LeaveGroupResponse).ErrorCode)
	if err != nil && !errors.Is(err, kerr.UnknownMemberID) { // It left, and the answer was lost.
		return err
	}
	g.member, g.joined, g.leaving = g.newMember(), false, false
	return nil
}

func (g *Steady) newMember() *Member { return &Member{Group: g.Group, Session: g.Session} }

func (g *Steady) commit(c *Conn) error {
	req := g.ledger.Next()
	req.Generation, req.MemberID = g.member.Generation, g.member.ID
	begun := time.Now()
	resp, err := c.Request(req)
	if err == nil {
		err = CheckCommit(resp)
	}
	if err != nil {
		return g.expelled(err)
	}
	g.ledger.Acknowledge(req)
	g.acknowledged(begun, time.Now())
	return nil
}

func (g *Steady) heartbeat(c *Conn) error {
	resp, err := c.Request(g.member.HeartbeatRequest())
	if err != nil {
		return err
	}
	return g.expelled(CheckHeartbeat(resp))
}

// expelled schedules a rejoin if the error demands one.
func (g *Steady) expelled(err error) error {
	switch {
	case errors.Is(err, kerr.UnknownMemberID):
		g.member = g.newMember()
	case errors.Is(err, kerr.IllegalGeneration), errors.Is(err, kerr.RebalanceInProgress):
	default:
		return err
	}
	if g.joined {
		g.joined = false
		g.mu.Lock()
		g.tally.Joins++
		g.mu.Unlock()
	}
	return err
}

// acknowledged counts a commit and wakes the callers of Again.
func (g *Steady) acknowledged(begun, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.last.IsZero() {
		g.tally.Pause = max(g.tally.Pause, now.Sub(g.last))
	}
	g.last = now
	g.tally.Commits++
	waiting := g.watch[:0]
	for _, w := range g.watch {
		if begun.Before(w.since) {
			waiting = append(waiting, w)
			continue
		}
		w.acked <- now
	}
	g.watch = waiting
}

func pause(ctx context.Context, d time.Duration) {
	if d <= 0 {
		return
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
}
