package migrate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
)

const (
	// kafkaTimeout bounds each phase of a batch that waits for Kafka, so that an unresponsive broker does not fail the groups of other
	// brokers.
	kafkaTimeout = 5 * time.Second
	// phasePatience extends that for slow brokers. A read takes up to six requests in turn, and a new leader has yet to connect. A timeout
	// closes the connection, so the next attempt would be no faster.
	phasePatience = 4
	// keepUnused is how long a link outlives its group on both sides.
	keepUnused = time.Hour
)

// job is the work for one group in a batch. The first error ends it.
type job struct {
	*coordinator.LinkedGroup
	step
	writing   bool // the group's offsets are to be written
	final     bool // for [Mirror.Sync]: the group has just run, or is about to
	urgent    bool // it is final, alone in its batch, and holds its group's lock; it must not use the fields of [Mirror.Run]
	standing  standing
	authority authority
	sender    guardmember.Identity
	want      Offsets
	broker    int32     // its coordinator, once the step is planned
	renewAt   time.Time // when the offsets that it leaves out must be written again; zero: never
	err       error
}

// newJobs returns a job for each group. final is for [Mirror.Sync].
func (m *Mirror) newJobs(groups []coordinator.LinkedGroup, final bool) []*job {
	jobs := make([]*job, len(groups))
	for i := range groups {
		jobs[i] = m.newJob(&groups[i], final)
		jobs[i].final = final
	}
	return jobs
}

// batch brings the links of groups, and Kafka's copies of them, up to date.
func (m *Mirror) batch(ctx context.Context, jobs []*job) {
	m.inParallel(ctx, jobs, m.realOffsets)
	m.decide(ctx, jobs)
	m.replicate(ctx, jobs, func(j *job) *image.Link { return j.before })
	m.inParallel(ctx, jobs, m.write)
	m.replicate(ctx, jobs, func(j *job) *image.Link { return j.after })
	m.dropFormerNames(ctx, jobs)
}

// dropFormerNames removes the offsets under names that groups have left. They would show as lag, and come back if the present ones were
// deleted. After an error they stay until the group changes again.
func (m *Mirror) dropFormerNames(ctx context.Context, jobs []*job) {
	var records []image.Record
	for _, j := range jobs {
		if j.Outdated != nil && !j.final {
			records = append(records, j.Outdated)
		}
	}
	m.loop.Replicate(ctx, records)
}

// inParallel runs f for the jobs that have not failed. The directory merges their lookups, and the client pipelines their requests.
func (m *Mirror) inParallel(ctx context.Context, jobs []*job, f func(context.Context, *job) error) {
	ctx, cancel := m.cfg.Directory.WithPatience(ctx, kafkaTimeout, phasePatience)
	defer cancel()
	var running sync.WaitGroup
	for _, j := range jobs {
		if j.err == nil {
			running.Go(func() { j.err = f(ctx, j) })
		}
	}
	running.Wait()
}

// realOffsets computes the offsets that Kafka should have for a group, with views folded into their topics.
func (m *Mirror) realOffsets(ctx context.Context, j *job) error {
	if !j.writing {
		return nil
	}
	j.want = ownOffsets(j.LinkedGroup)
	// Older brokers accept commits by name, so a cached id could put offsets into a recreated topic.
	d := m.cfg.Directory
	if err := d.RefreshTopics(ctx, j.want.Topics(), nil); err != nil {
		return fmt.Errorf("cannot look up the group's topics: %w", err)
	}
	j.want.keepPresent(m.topicID)
	for _, t := range j.Offsets {
		v := d.Views().WithID(t.ID)
		if v == nil {
			continue
		}
		id, partitions, ok := d.LookupName(v.Topic)
		if !ok || id != v.TopicID {
			j.want.dropTopic(v.Name)
			continue
		}
		partitions = max(partitions, v.RealPartitions()) // the view or the broker may be behind
		logs, starts := make([]fetch.Log, partitions), make([]int64, partitions)
		for i := range logs {
			logs[i] = fetch.Log{Topic: v.Topic, TopicID: v.TopicID, Partition: int32(i)}
		}
		var err error
		m.cfg.Watch.BoundsOf(ctx, logs, watch.Need{Since: m.cfg.Clock.Now(), Start: true}, func(i int, b watch.Bounds) {
			starts[i] = b.Start
			if b.Code != 0 {
				err = fmt.Errorf("cannot read the log start offset of %s-%d: %w", v.Topic, i, kerr.ErrorForCode(b.Code))
			}
		})
		if err != nil {
			return err
		}
		j.want.Fold(v, starts)
	}
	return nil
}

// decide reads Kafka's groups and plans each job's step.
func (m *Mirror) decide(ctx context.Context, jobs []*job) {
	var names []string
	for _, j := range jobs {
		switch {
		case j.err != nil || !j.Exists && j.Link == nil:
		case j.writing || !j.Exists && !j.Link.Deleted:
			names = append(names, j.Name)
		default: // adoption needs only the name and the baseline
			j.before = successor(j.Name, j.Link)
			j.before.Mirrored, j.before.Deleted = false, false
			carryOver(j.LinkedGroup, m.covered(j.LinkedGroup), j.before)
		}
	}
	ctx, cancel := m.cfg.Directory.WithPatience(ctx, kafkaTimeout, phasePatience)
	defer cancel()
	began := m.cfg.Clock.Now()
	onKafka := m.readFor(ctx, jobs, names)
	for _, j := range jobs {
		g := onKafka[j.Name]
		switch {
		case !j.urgent && !m.locks.lockForBatch(j.Name):
			j.err = errOvertaken
		case !j.urgent && m.expired(j, g):
			j.before = &image.Link{Group: j.Name, Drop: true}
		case g != nil && j.writing:
			j.err = m.planJob(ctx, j, g, began)
		}
	}
}

// readFor reads the named ones of the jobs' groups.
func (m *Mirror) readFor(ctx context.Context, jobs []*job, names []string) map[string]*Group {
	groups := make([]coordinator.Standing, len(jobs))
	for i, j := range jobs {
		groups[i] = coordinator.Standing{Name: j.Name, Link: j.Link}
	}
	if len(names) == 1 && jobs[0].urgent {
		return map[string]*Group{names[0]: m.Urgent(m.client(), groups...).read(ctx, names[0])}
	}
	return m.reading(m.client(), true, groups...).read(ctx, names)
}

// planJob sets a job's step. readAt precedes the read of onKafka.
func (m *Mirror) planJob(ctx context.Context, j *job, onKafka *Group, readAt time.Time) error {
	m.hideVisitors(j, onKafka)
	switch err := m.followRestore(ctx, j, onKafka); {
	case err != nil:
		return err
	case onKafka.Guarded && j.standing < guarded && !m.cfg.AtKafka(j.Name):
		return errGuardPending
	case onKafka.Err != nil && (!onKafka.HasMembers || j.standing >= guarded):
		return onKafka.Err
	case j.standing >= guarded && !onKafka.Guarded && hasForeignCommit(partitionsOf(j.Link), j.want, onKafka.Offsets):
		// A tool has removed the guard member, which will notice at its next heartbeat. The write would fail, but its link would already
		// have taken the tool's reset for known.
		return errGuardPending
	}
	own, stopped := j.LinkedGroup, j.standing < guarded && !j.HasMembers && !j.final
	if stopped && onKafka.Err == nil && m.cfg.Adopts() {
		gone, err := m.confirmedDeletion(ctx, own, onKafka)
		if err != nil {
			return err
		}
		if gone != nil {
			return m.followDeletion(ctx, own, gone) // the group has changed, so the next round has it again
		}
	}
	covered := m.covered(own)
	maps.Copy(covered, j.want)
	j.broker = onKafka.broker
	j.step = planUnder(j.authority, own, j.want, onKafka, j.standing)
	if onKafka.visited && j.standing < guarded && j.commit != nil { // Kafka would refuse it
		if j.final {
			return ErrVisited
		}
		onKafka.HasMembers = true
		j.step = planUnder(j.authority, own, j.want, onKafka, j.standing)
	}
	carryOver(own, covered, j.before)
	carryOver(own, covered, j.after)
	j.renew(onKafka, readAt, m.renewAfter())
	j.noteRetention(onKafka, readAt)
	j.noteConfirmed(readAt)
	m.noteEpochs(j)
	j.spareVisitors(onKafka)
	if stopped && j.commit != nil {
		m.warnOfKept(own, j.want, onKafka.Offsets)
	}
	return nil
}

// expired reports whether a link has had no group on either side for keepUnused. onKafka is nil if Kafka was not read.
func (m *Mirror) expired(j *job, onKafka *Group) bool {
	since, counting := m.unused[j.Name]
	delete(m.unused, j.Name)
	switch {
	case j.Exists || onKafka == nil || onKafka.Err != nil || onKafka.Exists:
	case !counting:
		m.unused[j.Name] = m.cfg.Clock.Now()
	case m.cfg.Clock.Now().Sub(since) < keepUnused:
		m.unused[j.Name] = since
	default:
		return true
	}
	return false
}

// replicate stores the links that differ from the present ones.
func (m *Mirror) replicate(ctx context.Context, jobs []*job, next func(*job) *image.Link) {
	jobs = slices.DeleteFunc(slices.Clone(jobs), func(j *job) bool { return j.err != nil || next(j) == nil || sameLink(j.Link, next(j)) })
	records := make([]image.Record, len(jobs))
	for i, j := range jobs {
		l := next(j)
		l.Sequence = 1
		if j.Link != nil {
			l.Sequence += j.Link.Sequence
		}
		j.Link, records[i] = l, l
	}
	for i, err := range m.loop.Replicate(ctx, records) {
		jobs[i].err = err
	}
}

func (m *Mirror) write(ctx context.Context, j *job) (err error) {
	if j.commit != nil && j.urgent {
		err = m.Urgent(m.client()).CommitAs(ctx, j.Name, j.sender, j.commit)
	} else if j.commit != nil {
		err = m.commit(ctx, j)
	}
	if err == nil && j.remove != nil {
		err = m.client().deleteOffsets(ctx, j.Name, j.remove)
	}
	if err == nil && j.removeGroup {
		err = m.client().deleteGroup(ctx, j.Name)
	}
	if err == nil && j.after != nil {
		m.metrics.writes.Inc()
	}
	return err
}
