package migrate

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/coordinator"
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

	// Only Run uses the fields below. A new leader rebuilds it in its first round.
	cursor  coordinator.Cursor
	writing bool // Config.Mirrors in this round
	all     bool // likewise Config.FollowsAll
	sweep   sweep
	denied  map[string]bool      // pending groups that Kafka has denied; they wait for the next multiple of sweepRounds
	pending map[string]time.Time // groups to mirror, and since when
	skipped map[string]time.Time // groups in use on Kafka, and since when
	unused  map[string]time.Time // links without a group on either side, and since when
	parked  map[string]bool      // groups whose parked keys have been warned of
}

// Mirror attaches the bridge to its loop, and returns the mirror of the loop's groups.
func (b *Bridge) Mirror(loop *coordinator.Loop) *Mirror {
	b.loop = loop
	return &Mirror{
		Bridge: b, flush: make(chan chan struct{}), syncs: make(chan syncRequest), parked: make(map[string]bool), denied: make(map[string]bool),
		urgentSyncs: make(chan syncRequest),
		pending:     make(map[string]time.Time), skipped: make(map[string]time.Time), unused: make(map[string]time.Time),
	}
}

// Run works until ctx ends.
func (m *Mirror) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { m.serveUrgentSyncs(ctx) })
	for rounds := 0; ctx.Err() == nil; rounds++ {
		due, stop := m.cfg.Clock.NewTimer(m.cfg.Interval)
		flushed := m.awaitRound(ctx, due)
		if ctx.Err() == nil {
			m.round(ctx)
		}
		if rounds%sweepRounds == 0 {
			clear(m.denied)
		}
		if flushed != nil {
			close(flushed)
		}
		stop()
		m.setGauges()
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

// Flush triggers a round, and waits until it or ctx ends.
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

func (m *Mirror) round(ctx context.Context) {
	if writing, all := m.cfg.Mirrors(), m.cfg.FollowsAll(); writing != m.writing || all != m.all {
		m.writing, m.all = writing, all
		m.reset()
	}
	if !m.writing && !m.cfg.Adopts() {
		m.reset()
		return
	}
	changed, err := m.due()
	if err != nil { // another daemon leads
		m.reset()
		return
	}
	now := m.cfg.Clock.Now()
	for _, name := range changed {
		if _, ok := m.pending[name]; !ok {
			m.pending[name] = now
		}
	}
	due := slices.DeleteFunc(slices.Sorted(maps.Keys(m.pending)), func(name string) bool {
		_, held := m.guardOf(name)
		return m.denied[name] && !held
	})
	for names := range slices.Chunk(due, batchGroups) {
		m.serveSyncs(ctx) // consumers wait for these
		m.locks.beginBatch()
		groups, err := m.loop.Linked(ctx, names)
		if err != nil { // leadership has ended
			m.locks.endBatch()
			return
		}
		jobs := m.newJobs(groups, false)
		m.batch(ctx, jobs)
		m.locks.endBatch()
		for _, j := range jobs {
			m.account(j)
		}
	}
}

func (m *Mirror) reset() {
	m.cursor = coordinator.Cursor{}
	m.sweep = sweep{}
	clear(m.denied)
	clear(m.pending)
	clear(m.skipped)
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
		if !kerr.IsRetriable(j.err) || m.cfg.Clock.Now().Sub(m.pending[j.Name]) >= quietRetries {
			m.warnings.Warn("cannot mirror a group to Kafka; will retry", group, zap.Error(j.err))
		}
		m.postpone(j)
		if since, pending := m.pending[j.Name]; pending && m.cfg.Clock.Now().Sub(since) >= failingAfter {
			m.failures.Store(j.Name, j.err)
		} else {
			m.failures.Delete(j.Name)
		}
		return
	}
	delete(m.pending, j.Name)
	delete(m.denied, j.Name)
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

func (m *Mirror) setGauges() {
	var delay time.Duration
	for _, since := range m.pending {
		delay = max(delay, m.cfg.Clock.Now().Sub(since))
	}
	for _, since := range m.stopped.Range {
		delay = max(delay, m.cfg.Clock.Now().Sub(since.(time.Time)))
	}
	m.metrics.delay.Set(delay.Seconds())
	m.metrics.pending.Set(float64(len(m.pending)))
	m.metrics.skipped.Set(float64(len(m.skipped)))
}
