package linear

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

const (
	topic = "linear"
	// logEnd is how many records the topic has: key ranges cannot be committed beyond.
	logEnd = 200_000
	// patience is how long a client waits for an answer before it goes elsewhere.
	patience = 2 * time.Second
	pace     = 2 * time.Millisecond
	roamers  = 8  // clients that go from node to node
	readers  = 12 // of each node
	plain    = 4  // groups
	ranged   = 2  // groups
	stepBack = 10
)

// recorder is what the clients of one run share.
type recorder struct {
	addrs  []string
	begun  time.Time
	groups []*target

	mu      sync.Mutex
	history []operation
	codes   map[string]int // answers with an error
}

// target is a group that is committed to.
type target struct {
	name   string
	next   atomic.Int64
	member *load.RangeMember // nil: there is none, as for a tool that sets offsets
	held   krframe.AssignedRange
}

// newRecorder prepares groups of a run, with a first commit in each.
func newRecorder(ctx context.Context, run string, addrs []string) (*recorder, error) {
	r := &recorder{addrs: addrs, begun: time.Now(), codes: map[string]int{}}
	for i := range plain + ranged {
		g := &target{name: fmt.Sprintf("%s-%d", run, i)}
		if i >= plain {
			g.member = load.NewRangeMember(g.name, topic, "w")
		}
		r.groups = append(r.groups, g)
		for at := i; ; at++ {
			err := r.first(g, addrs[at%len(addrs)])
			if err == nil {
				break
			}
			if ctx.Err() != nil {
				return nil, fmt.Errorf("group %s: %w", g.name, err)
			}
			lab.Pause(ctx, 20*time.Millisecond)
		}
	}
	return r, nil
}

func (r *recorder) first(g *target, addr string) error {
	c, err := load.Dial(addr)
	if err != nil {
		return err
	}
	defer c.Close()
	if g.member != nil && g.held.Lease == 0 {
		if err := g.member.Join(c); err != nil {
			return err
		}
		held := g.member.Ranges(topic, 0)
		if len(held) != 1 {
			return errors.New("the only member does not hold all")
		}
		g.held = held[0]
	}
	if o := r.do(c, g, 0, commit); o.open {
		return errors.New("no commit yet")
	}
	return nil
}

// habit is how a client behaves.
type habit struct {
	addrs   []string
	commits bool          // as often as it fetches
	pace    time.Duration // the mean pause between two requests
}

// run commits and fetches until ctx is done. A stale read shows only if it begins after another leader has acknowledged a commit, and by
// then the roamers all wait for the stopped node. So each node also has a client that stays with it, and readers that seldom ask.
func (r *recorder) run(ctx context.Context) {
	habits := slices.Repeat([]habit{{r.addrs, true, pace}}, roamers)
	for i := range r.addrs {
		node := r.addrs[i : i+1]
		habits = append(habits, habit{node, true, 10 * pace})
		habits = append(habits, slices.Repeat([]habit{{node, false, time.Second}}, readers)...)
	}
	var wg sync.WaitGroup
	for i, h := range habits {
		wg.Go(func() { r.client(ctx, i+1, h) })
	}
	wg.Wait()
}

// client sends requests to random nodes of its habit, one at a time. It leaves a connection that answers with an error, or not at all.
func (r *recorder) client(ctx context.Context, id int, h habit) {
	for ctx.Err() == nil {
		c, err := load.Dial(h.addrs[rand.IntN(len(h.addrs))])
		if err != nil {
			lab.Pause(ctx, 10*time.Millisecond)
			continue
		}
		c.Patience = patience
		for left := rand.IntN(200); left > 0 && ctx.Err() == nil; left-- {
			k := fetch
			if h.commits && rand.IntN(2) == 0 {
				k = commit
			}
			if o := r.do(c, r.groups[rand.IntN(len(r.groups))], id, k); o.open {
				break
			}
			lab.Pause(ctx, rand.N(2*h.pace))
		}
		_ = c.Close()
	}
}

// Served fetches the offset of each group.
func (r *recorder) Served(ctx context.Context) (time.Time, error) {
	for _, g := range r.groups {
		for at := 0; ; at++ {
			c, err := load.Dial(r.addrs[at%len(r.addrs)])
			if err == nil {
				c.Patience = patience
				o := r.do(c, g, 0, fetch)
				_ = c.Close()
				if !o.open {
					break
				}
			}
			if ctx.Err() != nil {
				return time.Time{}, fmt.Errorf("group %s is not served again: %w", g.name, ctx.Err())
			}
			lab.Pause(ctx, 20*time.Millisecond)
		}
	}
	return time.Now(), nil
}

// do carries out one operation and records it.
func (r *recorder) do(c *load.Conn, g *target, client int, k kind) operation {
	o := operation{key: g.name, kind: k, client: client, open: true}
	var send func() error
	switch {
	case k == fetch:
		send = func() (err error) { o.offset, err = committed(c, g.name); return err }
	case g.member == nil:
		o.offset = g.next.Add(1)
		send = func() error {
			resp, err := c.Request(load.CommitRequest(g.name, topic, 1, o.offset))
			if err != nil {
				return err
			}
			return load.CheckCommit(resp)
		}
	default:
		// Offsets that rise are even; those that go back a little are odd.
		n := g.next.Add(1)
		o.kind, o.offset = raise, 2*n
		if n > stepBack && rand.IntN(20) == 0 {
			o.kind, o.offset = reset, 2*(n-stepBack)+1
		}
		send = func() error {
			code, _, err := g.member.Commit(c, topic, 0, &krframe.Commit{Ranges: []keyrange.CommitRange{{
				Range: g.held.Range, Lease: g.held.Lease, Reset: o.kind == reset, Position: keyrange.Position{Offset: o.offset, LeaderEpoch: -1},
			}}})
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(code)
		}
	}
	o.call = time.Since(r.begun)
	err := send()
	o.end, o.open = time.Since(r.begun), err != nil
	r.mu.Lock()
	defer r.mu.Unlock()
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		r.codes[code.Message]++
	}
	if k != fetch || !o.open {
		r.history = append(r.history, o)
	}
	return o
}

// committed asks for the offset of a group's only partition, -1 if there is none.
func committed(c *load.Conn, group string) (int64, error) {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.SetVersion(5)
	req.Group = group
	t := kmsg.NewOffsetFetchRequestTopic()
	t.Topic, t.Partitions = topic, []int32{0}
	req.Topics = append(req.Topics, t)
	resp, err := c.Request(req)
	if err != nil {
		return 0, err
	}
	f := resp.(*kmsg.OffsetFetchResponse)
	if err := kerr.ErrorForCode(f.ErrorCode); err != nil {
		return 0, err
	}
	p := f.Topics[0].Partitions[0]
	return p.Offset, kerr.ErrorForCode(p.ErrorCode)
}
