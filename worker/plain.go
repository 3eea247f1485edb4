package worker

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/worker/internal/engine"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

// plain consumes whole partitions as a member of an ordinary consumer group, when the brokers do not support key ranges. Each
// partition goes to one of the workers and is handled in offset order.
type plain struct {
	c   *Client
	e   *engine.Engine
	log *slog.Logger
	cl  *kgo.Client

	// These belong to the goroutine that fetches.
	pauses pauses
	stale  string // a topic whose id Kafka no longer knows, so that cl must be replaced

	mu    sync.Mutex
	held  map[scheduler.Part]*plainPart
	lease keyrange.Lease
}

type plainPart struct {
	lease   keyrange.Lease
	drains  bool
	waiting []*kgo.Record
}

func (c *Client) runPlain(ctx context.Context, base *kgo.Client) error {
	p := &plain{
		c: c, e: c.newEngine(base, true), log: c.cfg.Logger.With("group", c.cfg.Group), held: map[scheduler.Part]*plainPart{},
	}
	c.mu.Lock()
	c.member.plain = true
	c.mu.Unlock()
	for {
		c.setProblem(ErrNotJoined)
		p.mu.Lock() // The client's callbacks take it before they use p.cl.
		cl, err := c.newClient(p.options()...)
		p.cl = cl
		p.mu.Unlock()
		if err != nil {
			p.e.Close(closedContext())
			return err
		}
		p.consume(ctx)
		if ctx.Err() != nil {
			return p.shutDown()
		}
		p.closeStale()
	}
}

// consume fetches and commits until ctx ends or a topic is stale.
func (p *plain) consume(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var fetching sync.WaitGroup
	fetching.Go(func() {
		p.fetch(ctx)
		stop()
	})
	p.serve(ctx)
	fetching.Wait()
}

// closeStale closes the client, which drains and commits all topics but the stale one: its offsets would count for its successor.
func (p *plain) closeStale() {
	p.log.Warn("the topic was deleted or recreated; rejoining", "topic", p.stale)
	p.mu.Lock()
	maps.DeleteFunc(p.held, func(k scheduler.Part, _ *plainPart) bool { return k.Topic == p.stale })
	p.apply()
	p.mu.Unlock()
	p.cl.Close()
	p.pauses, p.stale = pauses{}, ""
}

func (p *plain) options() []kgo.Opt {
	cfg := &p.c.cfg
	begin := kgo.NewOffset().AtStart()
	switch cfg.Reset.kind {
	case keyrange.ResetEarliest:
	case keyrange.ResetLatest:
		begin = kgo.NewOffset().AtEnd()
	case keyrange.ResetNone:
		begin = kgo.NoResetOffset()
	case keyrange.ResetDuration:
		begin = kgo.NewOffset().AfterMilli(time.Now().Add(-cfg.Reset.age).UnixMilli())
	}
	maxBytes := int32(min(max(cfg.MaxBytes/4, 1<<20), 50<<20))
	opts := []kgo.Opt{
		kgo.ConsumerGroup(cfg.Group), kgo.ConsumeTopics(cfg.Topics...), kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(begin),
		kgo.SessionTimeout(cfg.SessionTimeout), kgo.RebalanceTimeout(cfg.RebalanceTimeout), kgo.HeartbeatInterval(cfg.HeartbeatInterval),
		kgo.KeepControlRecords(), kgo.FetchMaxBytes(maxBytes), kgo.FetchMaxPartitionBytes(min(1<<20, maxBytes)),
		kgo.OnPartitionsAssigned(p.assigned), kgo.OnPartitionsRevoked(p.revoked), kgo.OnPartitionsLost(p.lost), kgo.WithHooks(p),
		kgo.KeepRetryableFetchErrors(),
	}
	if cfg.InstanceID != "" {
		opts = append(opts, kgo.InstanceID(cfg.InstanceID))
	}
	return opts
}

// OnGroupManageError records a group error; the client rejoins by itself.
func (p *plain) OnGroupManageError(err error) {
	p.c.setProblem(errors.Join(ErrNotJoined, err))
	p.log.Warn("the group session failed; rejoining", "error", err)
}

func (p *plain) assigned(_ context.Context, _ *kgo.Client, parts map[string][]int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lease++
	for t, ns := range parts {
		for _, n := range ns {
			p.held[scheduler.Part{Topic: t, Partition: n}] = &plainPart{lease: p.lease}
		}
	}
	p.apply()
	p.c.setProblem(nil)
}

// revoked waits for the partitions' running handlers and commits. The client continues the rebalance only afterwards.
func (p *plain) revoked(ctx context.Context, _ *kgo.Client, parts map[string][]int32) {
	if len(parts) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, p.c.cfg.RebalanceTimeout*3/4)
	defer cancel()
	p.mu.Lock()
	for t, ns := range parts {
		for _, n := range ns {
			if h := p.held[scheduler.Part{Topic: t, Partition: n}]; h != nil {
				h.drains = true
			}
		}
	}
	p.apply()
	p.mu.Unlock()
	p.drained(ctx, parts)
	if err := p.commit(ctx); err != nil {
		p.log.Warn("cannot commit revoked partitions; their uncommitted records will be handled again", "error", err)
	}
	p.lost(ctx, nil, parts)
}

// drained waits until no record of the partitions is queued or running.
func (p *plain) drained(ctx context.Context, parts map[string][]int32) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		held, _, _, _ := p.e.Held()
		if !slices.ContainsFunc(held, func(h scheduler.Held) bool {
			return h.Queued > 0 && slices.Contains(parts[h.Part.Topic], h.Part.Partition)
		}) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (p *plain) lost(_ context.Context, _ *kgo.Client, parts map[string][]int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for t, ns := range parts {
		for _, n := range ns {
			delete(p.held, scheduler.Part{Topic: t, Partition: n})
		}
	}
	p.apply()
}

// apply passes the owned partitions to the engine. The caller holds p.mu.
func (p *plain) apply() {
	workers := p.e.Workers()
	grants := map[scheduler.Part][]scheduler.Grant{}
	for k, h := range p.held {
		grants[k] = []scheduler.Grant{{
			Range: keyrange.Whole(), Worker: workers[int(k.Partition)%len(workers)], Lease: h.lease, Draining: h.drains, Until: -1,
			Steps: []keyrange.Step{{Position: keyrange.Position{LeaderEpoch: keyrange.NoLeaderEpoch}}},
		}}
	}
	p.e.Apply(grants)
}

// fetch reads until ctx ends or a topic is stale.
func (p *plain) fetch(ctx context.Context) {
	wake, stop := p.e.Watch(false)
	defer stop()
	for ctx.Err() == nil && p.stale == "" {
		wait := p.feed()
		poll, cancel := context.WithTimeout(ctx, wait)
		watched := make(chan struct{})
		go func() {
			defer close(watched)
			select {
			case <-wake:
			case <-poll.Done():
			}
			cancel()
		}()
		fetches := p.cl.PollRecords(poll, 0)
		cancel()
		<-watched
		fetches.EachPartition(p.take)
	}
}

// feed offers waiting records to the scheduler, and pauses the partitions that have more. It returns the time until the next call is due.
func (p *plain) feed() time.Duration {
	for _, s := range p.e.Scans(false, nil) {
		p.mu.Lock()
		h := p.held[s.Part]
		p.mu.Unlock()
		if h != nil && len(h.waiting) > 0 {
			p.offer(s, h, h.waiting)
		}
	}
	full := map[scheduler.Part]bool{}
	p.mu.Lock()
	for k, h := range p.held {
		if len(h.waiting) > 0 {
			full[k] = true
		}
	}
	p.mu.Unlock()
	return p.pauses.apply(p.cl, full)
}

func (p *plain) offer(s engine.Scan, h *plainPart, recs []*kgo.Record) {
	n, ok := p.e.Offer(s.Part, false, s.Gen, nil, recs)
	h.waiting = recs[n:]
	if !ok {
		h.waiting = nil
	}
}

func (p *plain) take(tp kgo.FetchTopicPartition) {
	k := scheduler.Part{Topic: tp.Topic, Partition: tp.Partition}
	if errors.Is(tp.Err, context.Canceled) || errors.Is(tp.Err, context.DeadlineExceeded) {
		return
	}
	if len(tp.Records) > 0 {
		p.pauses.succeed(k)
	}
	if tp.Err != nil {
		persistent := p.pauses.fail(p.log, k, tp.Err)
		if persistent && isStaleTopicID(tp.Err) {
			p.stale = k.Topic
		}
	}
	p.mu.Lock()
	h := p.held[k]
	p.mu.Unlock()
	if h == nil {
		return
	}
	if loss, lost := errors.AsType[*kgo.ErrDataLoss](tp.Err); lost {
		h.waiting = slices.DeleteFunc(h.waiting, func(r *kgo.Record) bool { return r.Offset >= loss.ResetTo })
		p.e.Truncated(k, keyrange.Position{Offset: loss.ResetTo, LeaderEpoch: loss.ResetToEpoch})
	}
	if len(tp.Records) == 0 {
		return
	}
	if len(h.waiting) > 0 {
		h.waiting = append(h.waiting, tp.Records...)
		return
	}
	for _, s := range p.e.Scans(false, nil) {
		if s.Part == k {
			p.offer(s, h, tp.Records)
		}
	}
}

// serve commits until ctx ends.
func (p *plain) serve(ctx context.Context) {
	tick := time.NewTicker(p.c.cfg.CommitInterval)
	defer tick.Stop()
	for {
		var answer chan error
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case answer = <-p.c.flush:
		}
		err := p.commit(context.WithoutCancel(ctx))
		if err != nil {
			p.log.Warn("cannot commit offsets; retrying", "error", err)
		}
		if answer != nil {
			answer <- err
		}
	}
}

func (p *plain) commit(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, max(p.c.cfg.SessionTimeout/3, time.Second))
	defer cancel()
	commits := p.e.Commits(scheduler.CommitOptions{MaxSteps: 1})
	if len(commits) == 0 {
		return nil
	}
	offsets := map[string]map[int32]kgo.EpochOffset{}
	for _, c := range commits {
		if offsets[c.Part.Topic] == nil {
			offsets[c.Part.Topic] = map[int32]kgo.EpochOffset{}
		}
		at := c.Ranges[0].Position
		offsets[c.Part.Topic][c.Part.Partition] = kgo.EpochOffset{Epoch: at.LeaderEpoch, Offset: at.Offset}
	}
	var failed error
	p.cl.CommitOffsetsSync(ctx, offsets, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
		failed = committed(resp, err)
	})
	answer := scheduler.AnswerTaken
	if failed != nil {
		answer = scheduler.AnswerRetry
	}
	for i := range commits {
		answers := make([]scheduler.Answer, len(commits[i].Ranges))
		for j := range answers {
			answers[j] = answer
		}
		p.e.Acked(&commits[i], answers)
	}
	return failed
}

func (p *plain) shutDown() error {
	ctx, cancel := context.WithTimeout(context.Background(), p.c.cfg.ShutdownTimeout)
	defer cancel()
	p.e.DrainAll()
	p.mu.Lock()
	all := map[string][]int32{}
	for k := range p.held {
		all[k.Topic] = append(all[k.Topic], k.Partition)
	}
	p.mu.Unlock()
	p.drained(ctx, all)
	grace, cancelGrace := context.WithTimeout(context.Background(), endGrace)
	defer cancelGrace()
	left := p.e.Close(grace)
	if err := p.commit(context.Background()); err != nil {
		p.log.Warn("the final commit failed; uncommitted records will be handled again", "error", err)
	}
	p.e.LoseAll()
	p.cl.Close()
	if left > 0 {
		return &ShutdownError{Running: left}
	}
	return nil
}

// committed returns the first error of an OffsetCommit, or nil.
func committed(resp *kmsg.OffsetCommitResponse, err error) error {
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if code := kerr.ErrorForCode(p.ErrorCode); code != nil {
				return code
			}
		}
	}
	return nil
}
