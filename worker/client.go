package worker

import (
	"context"
	"fmt"
	"slices"
	"strings"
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
	crash chan struct{}   // closed by tests: Run returns without releasing, committing or leaving

	coordinator     coordinatorAddress
	featureInterval time.Duration // between checks for filtered fetch; tests shorten it

	mu      sync.Mutex
	started bool
	paused  bool
	engine  *engine.Engine // nil unless Run is running
	member  membership
}

// membership is the part of the session's state that Status reports.
type membership struct {
	plain      bool
	id         string
	generation int32
	epoch      uint64
	lastBeat   time.Time       // send time of the last acknowledged heartbeat
	problem    error           // why the process is not in the group; nil: it is
	filter     *krframe.Filter // of the fetches; nil: none
	failing    error           // why transactions keep failing; nil: they do not
}

// New returns a client. It connects when it runs.
func New(cfg Config) (*Client, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	limit, err := cfg.checkExactlyOnce()
	if err != nil {
		return nil, err
	}
	return &Client{
		cfg: cfg, limit: limit, flush: make(chan chan error), done: make(chan struct{}), crash: make(chan struct{}),
		member: membership{problem: ErrNotRunning}, featureInterval: time.Minute,
	}, nil
}

// Run joins the group and handles records until ctx ends. It then waits for running handlers (up to Config.ShutdownTimeout), commits,
// releases its ranges and leaves the group, and returns nil or a [*ShutdownError]. Before ctx ends it returns only non-retriable
// errors: a [*RefusedError], [ErrFenced] or [ErrNoKeyRanges]; with ExactlyOnce also a [*TransactionError] or [ErrNoTransactions].
// Unreachable brokers are retried indefinitely.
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

	base, err := c.newClient(kgo.WithHooks(&c.coordinator))
	if err != nil {
		return err
	}
	defer base.Close()
	if rack := rackOf(base); strings.HasPrefix(rack, krframe.MetadataPrefix) { // A daemon would omit records without the library's knowledge.
		return fmt.Errorf("worker: the rack %q begins with %s, which is reserved for filters", rack, krframe.MetadataPrefix)
	}
	versions, err := c.awaitAPIVersions(ctx, base)
	if err != nil {
		return nil // ctx ended during startup
	}
	if !supports(versions, krframe.Feature) {
		if c.cfg.Fallback == Fail {
			return ErrNoKeyRanges
		}
		c.cfg.Logger.Warn("the brokers do not support key ranges; consuming whole partitions", "group", c.cfg.Group)
		return c.runPlain(ctx, base)
	}
	if c.cfg.ExactlyOnce && lacksTransactions(ctx, base) {
		return ErrNoTransactions
	}
	return c.runRanges(ctx, base, supports(versions, krframe.FeatureFilter))
}

// newClient returns a Kafka client with the application's options, overridden by ours.
func (c *Client) newClient(opts ...kgo.Opt) (*kgo.Client, error) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.OffsetCommit), 9) // Version 10 has topic ids instead of names.
	all := append([]kgo.Opt{kgo.FetchMaxWait(fetchWait)}, c.cfg.Options...)
	m := new(metadataRefresher)
	all = append(all, kgo.SeedBrokers(c.cfg.Brokers...), kgo.MaxVersions(versions), kgo.WithHooks(m))
	cl, err := kgo.NewClient(append(all, opts...)...)
	if err == nil {
		m.cl.Store(cl)
	}
	return cl, err
}

func rackOf(cl *kgo.Client) string {
	rack, _ := cl.OptValue(kgo.Rack).(string)
	return rack
}

// supports reports whether the response lists the feature in this library's frame version.
func supports(resp *kmsg.ApiVersionsResponse, feature string) bool {
	return slices.ContainsFunc(resp.SupportedFeatures, func(f kmsg.ApiVersionsResponseSupportedFeature) bool {
		return f.Name == feature && f.MinVersion <= krframe.Version && krframe.Version <= f.MaxVersion
	})
}

// awaitAPIVersions retries ApiVersions until a broker responds; the only error is ctx's.
func (c *Client) awaitAPIVersions(ctx context.Context, cl *kgo.Client) (*kmsg.ApiVersionsResponse, error) {
	for attempt := 1; ; attempt++ {
		resp, err := requestAPIVersions(ctx, cl)
		if err == nil {
			return resp, nil
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		c.setProblem(err)
		c.cfg.Logger.Warn("cannot reach any broker; retrying", "brokers", c.cfg.Brokers, "error", err)
		if !pause(ctx, attempt) {
			return nil, ctx.Err()
		}
	}
}

func requestAPIVersions(ctx context.Context, cl *kgo.Client) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "coordinatord-worker", "1"
	return req.RequestWith(ctx, cl)
}

// backoff returns the pause after a failed attempt, of which the first is 1.
func backoff(attempt int) time.Duration {
	return min(100*time.Millisecond<<min(attempt-1, 10), 2*time.Second)
}

// pause backs off before the next attempt. It returns false if ctx has ended.
func pause(ctx context.Context, attempt int) bool {
	t := time.NewTimer(backoff(attempt))
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}

func (c *Client) newEngine(base *kgo.Client, serial bool) *engine.Engine {
	var deadLetter func(context.Context, *kgo.Record, Info, error) error
	if c.cfg.DeadLetterTopic != "" {
		deadLetter = (&deadLetters{cl: base, topic: c.cfg.DeadLetterTopic, exact: c.cfg.ExactlyOnce}).write
	}
	e := engine.New(c.cfg.engine(serial, c.limit, deadLetter))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.engine = e
	if c.paused {
		e.Pause()
	}
	return e
}

// Pause stops new records from starting until [Client.Resume]. Running handlers continue, and the process stays in the group and keeps
// its ranges.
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

// Flush commits the processed records without waiting for the next CommitInterval, and returns when the coordinator has accepted the
// commit or ctx has ended. It does not wait for running handlers. The error is the commit's, [ErrNotRunning], or ctx's.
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
