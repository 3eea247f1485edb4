package migrate

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/kafka/commitsize"
)

const (
	// batchGroups bounds how long the mirror blocks the loop, and the size of its requests.
	batchGroups = 128
	// activeAfterCommit is how long a group without members counts as in use after a commit.
	activeAfterCommit = 10 * time.Minute
	// quietRetries is how long a retriable error of Kafka causes no warning. A new partition or a change of leader gives one.
	quietRetries = 15 * time.Second
)

// Mirror keeps the links of groups up to date while this daemon leads and, if switched on, writes their offsets to Kafka.
//
// Changed groups wait in the [backlog]. A round begins once in each interval. It serves all running groups that have changed, and then the
// others until the next round is due, in batches of which one runs at a time.
type Mirror struct {
	*Bridge
	flush chan chan struct{}
	syncs chan syncRequest
	// urgentSyncs replaces syncs while a broker is slow, when a batch of other groups takes many seconds.
	urgentSyncs chan syncRequest
	// stopped maps the skipped groups that are in use on the daemon too to the time since when.
	stopped sync.Map
	// failures maps the groups that have been pending for failingAfter to their last errors.
	failures sync.Map

	scrapes     chan chan struct{} // see [Mirror.awaitChanges]
	backlog     backlog
	skips       atomic.Int64 // the length of skipped
	commitLimit commitsize.Limit

	// collecting protects the next fields. Only Run changes writing and all, so it may read them without.
	collecting sync.Mutex
	cursor     coordinator.Cursor
	sweep      sweep
	writing    bool // Config.Mirrors in this round
	all        bool // likewise Config.FollowsAll

	// Only Run uses the fields below. A new leader rebuilds them in its first sweep.
	renewals map[string]time.Time // groups with offsets to renew, and when
	skipped  map[string]time.Time // groups in use on Kafka, and since when
	unused   map[string]time.Time // links without a group on either side, and since when
	parked   map[string]bool      // groups whose parked keys have been warned of
}

// Mirror attaches the bridge to its loop, and returns the mirror of the loop's groups.
func (b *Bridge) Mirror(loop *coordinator.Loop) *Mirror {
	b.loop = loop
	return &Mirror{
		Bridge: b, flush: make(chan chan struct{}), syncs: make(chan syncRequest), urgentSyncs: make(chan syncRequest), scrapes: make(chan chan struct{}),
		renewals: make(map[string]time.Time), skipped: make(map[string]time.Time), unused: make(map[string]time.Time), parked: make(map[string]bool),
	}
}

// Run works until ctx ends.
func (m *Mirror) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { m.serveUrgentSyncs(ctx) })
	running.Go(func() { m.watchChanges(ctx) })
	m.metrics.gauges.mirror.Store(m)
	defer m.metrics.gauges.mirror.Store(nil)
	next := m.cfg.Clock.Now().Add(m.cfg.Interval)
	for rounds := 0; ctx.Err() == nil; rounds++ {
		due, stop := m.cfg.Clock.NewTimer(max(0, next.Sub(m.cfg.Clock.Now())))
		flushed := m.awaitRound(ctx, due)
		stop()
		next = m.cfg.Clock.Now().Add(m.cfg.Interval)
		if ctx.Err() == nil {
			m.round(ctx, func() bool { return flushed == nil && !m.cfg.Clock.Now().Before(next) })
		}
		if rounds%sweepRounds == 0 {
			m.backlog.retryDenied()
		}
		if flushed != nil {
			close(flushed)
		}
	}
}

// awaitRound serves [Mirror.Sync] until a round is due. It returns the channel of a [Mirror.Flush], or nil.
func (m *Mirror) awaitRound(ctx context.Context, due <-chan time.Time) chan struct{} {
	for {
		select {
		case first := <-m.syncs:
			m.serveSyncs(ctx, first)
		case done := <-m.flush:
			return done
		case <-due:
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

// Flush triggers a round that serves the whole backlog, and waits until it or ctx ends.
func (m *Mirror) Flush(ctx context.Context) {
	done := make(chan struct{})
	select {
	case m.flush <- done:
	case <-ctx.Done():
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// round serves the backlog. Once it is over, only running groups and one batch of the others are still served.
func (m *Mirror) round(ctx context.Context, over func() bool) {
	if m.cfg.Mirrors() != m.writing || m.cfg.FollowsAll() != m.all {
		m.reset()
	}
	if !m.collect() || m.queueUnchanged() != nil {
		m.reset()
		m.restores.Clear() // only with the leadership: a finding knows members that may be gone
		return
	}
	running, others := m.backlog.inOrder(func(group string) bool {
		_, held := m.guardOf(group)
		return held
	})
	for names := range slices.Chunk(running, batchGroups) {
		if m.serve(ctx, names) != nil {
			return
		}
	}
	for names := range slices.Chunk(others, batchGroups) {
		if m.serve(ctx, names) != nil || over() {
			return
		}
	}
}

// serve runs one batch of the backlog. An error means that leadership has ended.
func (m *Mirror) serve(ctx context.Context, names []string) error {
	m.serveSyncs(ctx) // consumers wait for these
	m.locks.beginBatch()
	defer m.locks.endBatch()
	m.backlog.begin(names)
	groups, err := m.loop.Linked(ctx, names)
	if err != nil {
		return err
	}
	jobs := m.newJobs(groups, false)
	m.batch(ctx, jobs)
	for _, j := range jobs {
		m.account(j)
	}
	m.skips.Store(int64(len(m.skipped)))
	return nil
}

// reset takes the present settings, and has the next round begin as a new leader does.
func (m *Mirror) reset() {
	m.collecting.Lock()
	defer m.collecting.Unlock()
	m.writing, m.all = m.cfg.Mirrors(), m.cfg.FollowsAll()
	m.cursor = coordinator.Cursor{}
	m.sweep = sweep{}
	m.backlog.clear()
	clear(m.renewals)
	clear(m.skipped)
	m.skips.Store(0)
	m.stopped.Clear()
	m.failures.Clear()
	clear(m.unused)
	clear(m.parked)
}

// account records the result of a job.
func (m *Mirror) account(j *job) {
	group := zap.String("group", j.Name)
	if membersChanged(j.err) || deletionWaits(j.err) || errors.Is(j.err, coordinator.ErrNotStored) { // it stays pending, so the delay shows if that lasts
		return
	}
	if j.err != nil {
		m.metrics.failures.Inc()
		delay := m.postpone(j)
		if !kerr.IsRetriable(j.err) || delay >= quietRetries {
			m.warnings.Warn("cannot mirror a group to Kafka; will retry", group, zap.Error(j.err))
		}
		if delay >= failingAfter || errors.Is(j.err, kerr.TopicAuthorizationFailed) {
			m.failures.Store(j.Name, j.err)
		} else {
			m.failures.Delete(j.Name)
		}
		return
	}
	m.backlog.succeeded(j.Name)
	if j.renewAt.IsZero() {
		delete(m.renewals, j.Name)
	} else {
		m.renewals[j.Name] = j.renewAt
	}
	m.failures.Delete(j.Name)
	m.warnOfParks(j)
	now := m.cfg.Clock.Now()
	switch {
	case !j.writing || len(j.want) == 0 || j.Link.Mirrored:
		delete(m.skipped, j.Name)
	case m.skipped[j.Name].IsZero():
		m.skipped[j.Name] = now
		m.cfg.Logger.Info("the group is in use on Kafka, and is not mirrored", group)
	}
	since, skipped := m.skipped[j.Name]
	committed := time.UnixMilli(j.LastCommit)
	if active := j.HasMembers || committed.After(since) && now.Sub(committed) < activeAfterCommit; !skipped || !active {
		m.stopped.Delete(j.Name)
	} else if _, known := m.stopped.LoadOrStore(j.Name, now); !known {
		m.warnings.Warn("the mirror of a running group has stopped: a return to Kafka would skip or repeat records", group)
	}
}

func (m *Mirror) warnOfParks(j *job) {
	switch {
	case !j.HasParks || !j.writing:
		delete(m.parked, j.Name)
	case !m.parked[j.Name]:
		m.parked[j.Name] = true
		m.cfg.Logger.Warn("the mirrored offsets stay at a parked key: a return to Kafka would deliver its records, and repeat those of all other keys since",
			zap.String("group", j.Name))
	}
}

// Stopped reports whether a group goes on here while another client's use of Kafka's group keeps the mirror from writing.
func (m *Mirror) Stopped(group string) bool {
	_, stopped := m.stopped.Load(group)
	return stopped
}

// failingAfter is the delay at which the alert on the mirror fires.
const failingAfter = time.Minute

// Failure returns why a group has not been mirrored for a minute or more, or nil. It does not block.
func (m *Mirror) Failure(group string) error {
	if cause, failing := m.failures.Load(group); failing {
		return cause.(error)
	}
	return nil
}

// behind returns the number of groups of which Kafka may lack a commit now, and the longest time for which a group in use has not been
// mirrored.
func (m *Mirror) behind() (groups int, delay time.Duration) {
	m.awaitChanges()
	now := m.cfg.Clock.Now()
	groups, delay = m.backlog.behind(now)
	for _, since := range m.stopped.Range {
		delay = max(delay, now.Sub(since.(time.Time)))
	}
	return groups, delay
}
