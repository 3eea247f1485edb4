package worker

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/wire/krframe"
	"github.com/coordinatord/coordinatord/worker/internal/engine"
)

// Client is one process of a group: a range member. Its methods may be called from any goroutine.
type Client struct {
	cfg   Config
	limit batchLimit      // nil without ExactlyOnce
	flush chan chan error // asks the session to commit
	done  chan struct{}   // closed when Run returns
	crash chan struct{}   // closed by tests: Run returns without giving back, committing or leaving

	mu      sync.Mutex
	started bool
	paused  bool
	engine  *engine.Engine // nil unless Run is running
	member  membership
}

// membership is what the status shows of the session.
type membership struct {
	plain      bool
	id         string
	generation int32
	epoch      uint64
	lastBeat   time.Time // when the last heartbeat was sent that was acknowledged
	problem    error     // why the process is not in the group; nil: it is
	failing    error     // why transactions keep failing; nil: they do not
}

// New returns a client. It connects when it runs.
func New(cfg Config) (*Client, error) {
	cfg, err := cfg.normal()
	if err != nil {
		return nil, err
	}
	limit, err := cfg.checkExactlyOnce()
	if err != nil {
		return nil, err
	}
	return &Client{
		cfg: cfg, limit: limit, flush: make(chan chan error), done: make(chan struct{}), crash: make(chan struct{}),
		member: membership{problem: ErrNotRunning},
	}, nil
}

// Run joins the group and handles records until ctx ends; then it waits for the handlers that run (up to
// Config.ShutdownTimeout), commits, gives back what it holds and leaves. It returns nil after that, or a [*ShutdownError].
// Before ctx ends it returns only what waiting does not mend: a [*RefusedError], [ErrFenced] or [ErrNoKeyRanges]; with
// ExactlyOnce also a [*TransactionError] or [ErrNoTransactions]. Brokers that are away are waited for.
func (c *Client) Run(ctx context.Context) error {
	c.mu.Lock()
	if c.started {
		c.mu.Unlock()
		return ErrRunOnce
	}
	c.started = true
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		c.engine = nil
		c.member = membership{problem: ErrNotRunning}
		c.mu.Unlock()
		close(c.done)
	}()

	base, err := c.newClient()
	if err != nil {
		return err
	}
	defer base.Close()
	known, err := c.askFeature(ctx, base)
	if err != nil {
		return nil // ctx has ended before anything began
	}
	if !known {
		if c.cfg.Fallback == Fail {
			return ErrNoKeyRanges
		}
		c.cfg.Logger.Warn("the brokers do not know key ranges: whole partitions are consumed", "group", c.cfg.Group)
		return c.runPlain(ctx, base)
	}
	if c.cfg.ExactlyOnce && refusesTransactions(ctx, base) {
		return ErrNoTransactions
	}
	return c.runRanges(ctx, base)
}

// newClient returns a Kafka client with the application's options under ours.
func (c *Client) newClient(opts ...kgo.Opt) (*kgo.Client, error) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.OffsetCommit), 9) // The next one has ids of topics instead of names.
	all := append([]kgo.Opt{}, c.cfg.Options...)
	m := new(moved)
	all = append(all, kgo.SeedBrokers(c.cfg.Brokers...), kgo.MaxVersions(versions), kgo.WithHooks(m))
	cl, err := kgo.NewClient(append(all, opts...)...)
	if err == nil {
		m.cl.Store(cl)
	}
	return cl, err
}

// askFeature tells whether the brokers know key ranges. It asks until somebody answers; the error is that of ctx.
func (c *Client) askFeature(ctx context.Context, cl *kgo.Client) (bool, error) {
	for attempt := 1; ; attempt++ {
		resp, err := askVersions(ctx, cl)
		if err == nil {
			for _, f := range resp.SupportedFeatures {
				if f.Name == krframe.Feature {
					return f.MinVersion <= krframe.Version && krframe.Version <= f.MaxVersion, nil
				}
			}
			return false, nil
		}
		if ctx.Err() != nil {
			return false, ctx.Err()
		}
		c.setProblem(err)
		c.cfg.Logger.Warn("no broker answers; asking again", "brokers", c.cfg.Brokers, "error", err)
		if !pause(ctx, attempt) {
			return false, ctx.Err()
		}
	}
}

func askVersions(ctx context.Context, cl *kgo.Client) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "coordinatord-worker", "1"
	return req.RequestWith(ctx, cl)
}

// pause waits before the next attempt, and tells whether ctx still lives.
func pause(ctx context.Context, attempt int) bool {
	d := min(100*time.Millisecond<<min(attempt-1, 10), 2*time.Second)
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}

func (c *Client) newEngine(base *kgo.Client, serial bool) *engine.Engine {
	var bury func(context.Context, *kgo.Record, Info, error) error
	if c.cfg.DeadLetterTopic != "" {
		bury = (&deadLetters{cl: base, topic: c.cfg.DeadLetterTopic, exact: c.cfg.ExactlyOnce}).write
	}
	e := engine.New(c.cfg.engine(serial, c.limit, bury))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.engine = e
	if c.paused {
		e.Pause()
	}
	return e
}

// Pause lets no record start until [Client.Resume]. What runs goes on, and the process stays in the group with all that
// it holds.
func (c *Client) Pause() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.paused = true
	if c.engine != nil {
		c.engine.Pause()
	}
}

// Resume ends a pause.
func (c *Client) Resume() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.paused = false
	if c.engine != nil {
		c.engine.Resume()
	}
}

// Flush commits what is processed, without waiting for the next CommitInterval, and returns when the coordinator has taken
// it or ctx has ended. Records that still run are not waited for. The error is what the commit was refused with,
// [ErrNotRunning], or that of ctx.
func (c *Client) Flush(ctx context.Context) error {
	answer := make(chan error, 1)
	c.mu.Lock()
	running := c.engine != nil
	c.mu.Unlock()
	if !running {
		return ErrNotRunning
	}
	select {
	case c.flush <- answer:
	case <-ctx.Done():
		return ctx.Err()
	case <-c.done:
		return ErrNotRunning
	}
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return ctx.Err()
	case <-c.done:
		return ErrNotRunning
	}
}

func (c *Client) setFailing(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.member.failing = err
}

func (c *Client) setProblem(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.member.problem = err
}
