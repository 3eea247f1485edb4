package worker

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// process is one process of the group in the test of everything at once.
type process struct {
	*started
	name  string
	net   cable
	log   *runs
	fails *rand.Rand
	dead  bool
	mu    sync.Mutex // of fails and dead
}

// chance returns a number below n.
func (p *process) chance(n int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.fails.IntN(n)
}

// handle takes a while, fails at times, and hangs for a moment at times; it ends with its context.
func (p *process) handle(ctx context.Context, _ *kgo.Record) error {
	d := time.Duration(p.chance(2000)) * time.Microsecond
	if p.chance(500) == 0 {
		d = 700 * time.Millisecond
	}
	select {
	case <-time.After(d):
	case <-ctx.Done():
		return ctx.Err()
	}
	if p.chance(50) == 0 {
		return errors.New("by chance")
	}
	return nil
}

// trace writes into the log until the process has died.
func (p *process) trace(r Run) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.dead {
		p.log.trace(r)
	}
}

// die cuts the process off for good and only then ends the tracing, or it could commit records that the log lacks. It takes trace's lock,
// since a run that was logged after the death would never end.
func (p *process) die() {
	p.net.sever()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dead = true
	p.log.died(p.name)
}

// chaosSession is short, so that sessions expire. A process fences itself a tenth of it earlier.
const chaosSession = time.Second

// watchPauses returns a function that reports whether this process has stood still for at least least, somewhere between two times.
func watchPauses(t *testing.T, least time.Duration) func(from, to time.Time) bool {
	var mu sync.Mutex
	var pauses [][2]time.Time
	go func() {
		for last := time.Now(); t.Context().Err() == nil; {
			<-time.After(least / 10)
			now := time.Now()
			if now.Sub(last) >= least {
				mu.Lock()
				pauses = append(pauses, [2]time.Time{last, now})
				mu.Unlock()
			}
			last = now
		}
	}()
	return func(from, to time.Time) bool {
		mu.Lock()
		defer mu.Unlock()
		return slices.ContainsFunc(pauses, func(p [2]time.Time) bool { return p[0].Before(to) && p[1].After(from) })
	}
}

var chaosSeed = flag.Uint64("chaos-seed", 1, "seed of the faults of TestEverythingAtOnce")

func TestEverythingAtOnce(t *testing.T) {
	t.Parallel()
	seed := *chaosSeed
	t.Logf("seed %d", seed)
	dice := rand.New(rand.NewPCG(seed, 1))
	d := newDev(t, "t:3", "--group.keyrange.hot.slot.permille", "0")
	log, paused := newRuns(), watchPauses(t, chaosSession/10)
	var alive []*process
	born := 0
	begin := func() {
		born++
		p := &process{name: fmt.Sprint("p", born), log: log, fails: rand.New(rand.NewPCG(seed, uint64(born+1)))}
		cfg := d.config("g", log)
		cfg.Workers = Workers(p.name, 1+dice.IntN(3))
		cfg.Concurrency, cfg.Handler, cfg.Trace = 1+dice.IntN(4), p.handle, p.trace
		cfg.SessionTimeout, cfg.CommitInterval = chaosSession, 100*time.Millisecond
		cfg.MaxRecords, cfg.MaxRecordsPerKey = 60+dice.IntN(200), 2+dice.IntN(20)
		cfg.Backoff = func(int) time.Duration { return 10 * time.Millisecond }
		cfg.Options = []kgo.Opt{kgo.Dialer(p.net.dial)}
		p.started = start(t, cfg)
		alive = append(alive, p)
	}
	begin()

	// Somebody writes all the time.
	all := map[string][]int64{}
	var next [3]int64
	write := func(n int) {
		for range n {
			part := int32(dice.IntN(3))
			var ks []string
			for range 20 {
				k := fmt.Sprint("key", dice.IntN(dice.IntN(60)+1))
				ks = append(ks, k)
				id := fmt.Sprintf("t/%d/%s", part, k)
				all[id] = append(all[id], next[part])
				next[part]++
			}
			d.produce("t", part, ks...)
		}
	}
	counts := map[string]int{}
	for range 40 {
		write(10)
		what := []string{"begin", "begin", "stop", "kill", "cut", "freeze", "nothing"}[dice.IntN(7)]
		if len(alive) >= 4 && what == "begin" || len(alive) <= 1 && (what == "stop" || what == "kill") {
			what = "nothing"
		}
		counts[what]++
		i := dice.IntN(len(alive))
		p := alive[i]
		if slices.ContainsFunc(p.Status().Ranges, func(r RangeStatus) bool { return r.Filtered }) {
			counts["with a filter"]++
		}
		switch what {
		case "begin":
			begin()
		case "stop":
			alive = append(alive[:i], alive[i+1:]...)
			require.NoError(t, p.stop())
		case "kill":
			alive = append(alive[:i], alive[i+1:]...)
			p.die()
			close(p.crash)
		case "cut":
			p.net.set(true)
			time.AfterFunc(time.Duration(dice.IntN(1500))*time.Millisecond, func() { p.net.set(false) })
		case "freeze":
			p.Pause()
			time.AfterFunc(time.Duration(dice.IntN(300))*time.Millisecond, p.Resume)
		}
		time.Sleep(time.Duration(dice.IntN(300)) * time.Millisecond)
	}
	total := int(next[0] + next[1] + next[2])
	log.await(t, total)
	for _, p := range alive {
		p.net.set(false)
	}
	for i := range next {
		d.committed("g", "t", int32(i), next[i])
	}
	for _, p := range alive {
		require.NoError(t, p.stop())
	}
	for i := range next {
		d.committed("g", "t", int32(i), next[i])
	}
	again := log.noGap(t, all)
	log.apart(t, paused)
	t.Logf("%d records, %d handled again, %v", total, again, counts)
}

// died says that nothing of the process's workers runs any more.
func (r *runs) died(process string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.deaths = append(r.deaths, death{process, len(r.all)})
}

// death is when a process died: before which entry of the log.
type death struct {
	process string
	at      int
}

// apart checks that no two handlers of one key ran at the same time, other than those of the dead. A process that is paused in a handler
// cannot fence itself in time, so its handler may overlap that of a later lease.
func (r *runs) apart(t *testing.T, paused func(from, to time.Time) bool) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	running := map[string]Run{}
	deaths := r.deaths
	for i, x := range r.all {
		for len(deaths) > 0 && deaths[0].at <= i {
			for k, o := range running {
				if len(o.Worker) > len(deaths[0].process) && o.Worker[:len(deaths[0].process)+1] == deaths[0].process+"-" {
					delete(running, k)
				}
			}
			deaths = deaths[1:]
		}
		k := fmt.Sprintf("%s/%d/%s", x.Topic, x.Partition, x.Record.Key)
		if !x.End.IsZero() {
			if o := running[k]; o.Worker == x.Worker && o.Lease == x.Lease {
				delete(running, k)
			}
			continue
		}
		if o, ok := running[k]; ok && (o.Lease == x.Lease || !paused(o.Start, x.Start)) {
			require.Failf(t, "two handlers of one key", "%s: %d begins at %s (lease %d) while %d runs at %s (lease %d)", k, x.Offset, x.Worker, x.Lease, o.Offset, o.Worker, o.Lease)
		}
		running[k] = x
	}
}
