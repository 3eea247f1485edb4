package worker

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	exactSeed    = flag.Uint64("exact-seed", 1, "seed of the joins, leaves and kills of TestExactlyOnceOnKafka")
	exactRounds  = flag.Int("exact-rounds", 6, "processes that leave or are killed there")
	exactVersion = flag.String("exact-version", "1", "the daemon's --transaction-version there")
)

func TestExactlyOnceOnKafka(t *testing.T) {
	d := beside(t, startKafka(t), "--group.min.session.timeout.ms", "500", "--group.keyrange.rebalance.pause.ms", "100",
		"--group.keyrange.isolation", "read_uncommitted", "--transaction-version", *exactVersion)
	first := newPipeline(t, d, 1) // Kafka creates its internal topics now, and not within the short timeouts below.
	first.feed("k")
	start(t, first.member("a"))
	first.verify()
	run := func(name string, partitions int32, scenario func(*pipeline)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario(newPipeline(t, d, partitions))
		})
	}
	run("joins, leaves and kills", 2, (*pipeline).churn)
	run("Python", 1, (*pipeline).besidePython)
	run("hung key and dead letter", 1, (*pipeline).hungKeyAndDeadLetter)
	run("open transaction of a neighbour", 1, (*pipeline).openNeighbour)
	run("refused output", 1, (*pipeline).refusedOutput)
	run("repeated EndTxn", 1, (*pipeline).repeatedEnd)
	run("missing topic", 1, (*pipeline).missingTopic)
	for _, at := range cutPoints {
		run("cut off "+at.String(), 1, func(p *pipeline) { p.cutOff(at) })
		run("static member killed "+at.String(), 1, func(p *pipeline) { p.restartStatic(at) })
	}
}

func TestExactlyOnceOnTheStandIn(t *testing.T) {
	t.Parallel()
	d := newDev(t, "t:1")
	newPipeline(t, d, 1).cutOff(cutPoint{key: kmsg.EndTxn, after: true})
	newPipeline(t, d, 1).hungKeyAndDeadLetter()
}

func TestExactlyOnceNeedsADaemonWithTransactions(t *testing.T) {
	t.Parallel()
	cfg := newDev(t, "t:1", "--transaction-version", "0").config("g", newRuns(), "a")
	cfg.ExactlyOnce = true
	c, err := New(cfg)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.ErrorIs(t, c.Run(ctx), ErrNoTransactions)
}

// wired is a process behind a tripwire.
type wired struct {
	*started
	wire *tripwire
}

func (p *pipeline) startWired(cfg Config) wired {
	wire := new(tripwire)
	cfg.Options = append(cfg.Options, wire.option())
	return wired{start(p.t, cfg), wire}
}

// feedUntil keeps the members busy until ok is true.
func (p *pipeline) feedUntil(what string, ok func() bool) {
	p.t.Helper()
	p.poll(what, 100*time.Millisecond, func() bool {
		p.feed(keys(60, 30)...)
		return ok()
	})
}

func (p *pipeline) cut(w wired, at cutPoint) {
	w.wire.at.Store(&at)
	p.feedUntil("a cut "+at.String(), w.wire.tripped.Load)
}

// cutOff has a transaction fail while the session lasts, so only the member itself can give up its progress.
func (p *pipeline) cutOff(at cutPoint) {
	var lost atomic.Bool
	cfg := p.member("a")
	cfg.SessionTimeout, cfg.OnLost, cfg.Options = time.Minute, func([]Range) { lost.Store(true) }, []kgo.Opt{kgo.RequestRetries(1)}
	w := p.startWired(cfg)
	p.feed(keys(60, 30)...)
	p.verify()
	lost.Store(false)
	p.cut(w, at)
	p.until("the ranges are dropped", lost.Load)
	w.wire.set(false)
	p.feed(keys(60, 30)...)
	p.verify()
}

// repeatedEnd requires a new epoch after EndTxn was sent twice, so that a late copy cannot end the next transaction.
func (p *pipeline) repeatedEnd() {
	cfg := p.member("a")
	cfg.SessionTimeout, cfg.TransactionTimeout = time.Minute, time.Minute
	w := p.startWired(cfg)
	epoch := func() int16 {
		p.feed("k")
		p.verify()
		described, err := kadm.NewClient(p.cl).DescribeTransactions(p.t.Context(), cfg.transactionalID())
		require.NoError(p.t, err)
		return described[cfg.transactionalID()].ProducerEpoch
	}
	before := epoch()
	w.wire.brief.Store(true)
	p.cut(w, cutPoint{key: kmsg.EndTxn, after: true})
	require.Greater(p.t, epoch(), before)
}

// restartStatic has timeouts longer than the test waits: the successor has to end the open transaction.
func (p *pipeline) restartStatic(at cutPoint) {
	cfg := p.member("a")
	cfg.InstanceID, cfg.SessionTimeout, cfg.TransactionTimeout, cfg.RebalanceTimeout = "i", 5*time.Minute, 5*time.Minute, 5*time.Minute
	w := p.startWired(cfg)
	p.cut(w, at)
	close(w.crash)
	start(p.t, cfg)
	p.feed(keys(60, 30)...)
	p.verify()
}

func (p *pipeline) churn() {
	dice := rand.New(rand.NewPCG(*exactSeed, 1))
	var alive []wired
	join := func(name string) {
		cfg := p.member(name)
		cfg.Concurrency, cfg.MaxRecords, cfg.MaxRecordsPerKey = 2+dice.IntN(4), 100+dice.IntN(400), 2+dice.IntN(20)
		cfg.Handler = func(ctx context.Context, r *kgo.Record) error {
			err := p.handle(ctx, r)
			time.Sleep(time.Duration(r.Offset%7) * time.Millisecond) // Records end out of order.
			if info, _ := InfoFrom(ctx); info.Attempt == 1 && r.Offset%97 == 0 {
				return errors.New("the first attempt fails")
			}
			return err
		}
		w := p.startWired(cfg)
		p.feedUntil("a new process gets ranges", func() bool { return len(w.Status().Ranges) > 0 })
		alive = append(alive, w)
	}
	p.feedAborted(keys(60, 30)...)
	join("a")
	join("b")
	for round := range *exactRounds {
		join(fmt.Sprint("r", round))
		i := dice.IntN(len(alive))
		if round%2 == 0 {
			p.cut(alive[i], cutPoints[dice.IntN(len(cutPoints))])
			close(alive[i].crash)
		} else {
			require.NoError(p.t, alive[i].stop())
		}
		alive = slices.Delete(alive, i, i+1)
	}
	p.verify()
	p.t.Logf("input offsets: %v", p.ends)
}

func (p *pipeline) hungKeyAndDeadLetter() {
	hang, goOn := context.WithCancel(p.t.Context())
	defer goOn()
	cfg := p.member("a")
	cfg.DeadLetterTopic = p.name + "-dead"
	p.create(cfg.DeadLetterTopic, 1, nil)
	cfg.Handler = func(ctx context.Context, r *kgo.Record) error {
		if string(r.Key) == "silent" {
			return nil
		}
		err := p.handle(ctx, r)
		switch string(r.Key) {
		case "hung":
			<-hang.Done()
		case "bad":
			return Permanent(errors.New("bad"))
		}
		return err
	}
	p.feed("hung", "bad", "hung")
	w := p.startWired(cfg)
	p.cut(w, cutPoint{key: kmsg.EndTxn}) // The first dead letter is aborted.
	close(w.crash)
	start(p.t, cfg)
	p.until("the other keys have output", func() bool { return len(p.read(p.out)) == 30 })
	require.NotContains(p.t, p.read(p.out), "hung")
	goOn()
	delete(p.want, "bad")
	p.verify()
	require.Len(p.t, p.read(cfg.DeadLetterTopic)["bad"], 1)

	for _, key := range []string{"silent", "next"} { // A transaction without output, and one after it.
		p.feed(key)
		delete(p.want, "silent")
		p.verify()
	}
}

// openNeighbour has a process commit while another of the same partition has positions staged.
func (p *pipeline) openNeighbour() {
	cfg, other := p.member("a"), p.member("b")
	cfg.SessionTimeout, cfg.TransactionTimeout, cfg.RebalanceTimeout = 5*time.Minute, 5*time.Minute, 5*time.Minute
	a, b := p.startWired(cfg), start(p.t, other)
	p.until("both hold ranges", func() bool { return len(a.Status().Ranges) > 0 && len(b.Status().Ranges) > 0 })
	p.cut(a, cutPoint{key: kmsg.EndTxn})
	close(a.crash)
	p.feed(keys(60, 30)...)
	p.until("the neighbour commits", func() bool {
		held := b.Status().Ranges
		return len(held) > 0 && held[0].Low == p.ends[0] && b.Flush(p.t.Context()) == nil
	})
	start(p.t, cfg)
	p.verify()
}

func (p *pipeline) refusedOutput() {
	small := p.name + "-small"
	p.create(small, 1, map[string]*string{"max.message.bytes": new("100")})
	p.feed("a", "b")
	cfg := p.member("a")
	cfg.Handler = func(ctx context.Context, r *kgo.Record) error {
		return errors.Join(p.handle(ctx, r), Produce(ctx, &kgo.Record{Topic: small, Value: make([]byte, 100_000)}))
	}
	c, err := New(cfg)
	require.NoError(p.t, err)
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Minute)
	defer cancel()
	err = c.Run(ctx)
	require.ErrorAs(p.t, err, new(*TransactionError))
	require.ErrorIs(p.t, err, kerr.MessageTooLarge)
	require.ErrorContains(p.t, err, small)
	require.Empty(p.t, p.read(p.out))
	start(p.t, p.member("a"))
	p.verify()
}

func (p *pipeline) missingTopic() {
	p.out += "-later"
	p.feed("a", "b")
	c := start(p.t, p.member("a"))
	p.until("Healthy names the topic", func() bool { return strings.Contains(fmt.Sprint(c.Healthy()), p.out) })
	p.create(p.out, 1, nil)
	p.verify()
	p.until("healthy again", func() bool { return c.Healthy() == nil })
}

// lineCount counts the records that a Python member prints.
type lineCount struct{ atomic.Int64 }

func (c *lineCount) Write(b []byte) (int, error) {
	c.Add(int64(strings.Count(string(b), "\n")))
	return len(b), nil
}

// python starts the example, and returns when it has handled some records.
func (p *pipeline) python() *exec.Cmd {
	cmd := exec.CommandContext(p.t.Context(), "python3", "../examples/python/transactional_member.py", "--bootstrap", p.bootstrap,
		"--group", p.name, "--topic", p.name, "--output", p.out, "--worker-id", "py", "--heartbeat-ms", "100", "--handler-ms", "1")
	var lines lineCount
	cmd.Stdout, cmd.Stderr = &lines, p.t.Output()
	require.NoError(p.t, cmd.Start())
	p.t.Cleanup(func() { _ = cmd.Wait() })
	for deadline := time.Now().Add(time.Minute); lines.Load() == 0; { // A neighbour may take the input before the member has joined.
		require.True(p.t, time.Now().Before(deadline), "Python handles no records")
		p.feed(keys(200, 50)...)
		p.until("somebody handles the input", func() bool { return lines.Load() > 0 || p.lowWatermark() == p.ends[0] })
	}
	return cmd
}

func (p *pipeline) besidePython() {
	p.out += "-one" // The two languages partition differently.
	p.create(p.out, 1, nil)
	p.feedAborted(keys(60, 30)...)
	py := p.python()
	p.verify() // by Python alone
	c := start(p.t, p.member("go"))
	p.feed(keys(200, 50)...)
	p.until("Python releases ranges", func() bool { return len(c.Status().Ranges) > 0 })
	for range 3 {
		require.NoError(p.t, py.Process.Kill())
		py = p.python()
	}
	require.NoError(p.t, py.Process.Signal(syscall.SIGTERM))
	require.NoError(p.t, py.Wait())
	p.verify()
}
