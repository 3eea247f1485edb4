package daemon

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/gateway"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/lane"
)

const (
	doubtInterval = 250 * time.Millisecond
	// tablesTrustedFor is how long after it last had a leader a daemon relies on its lane tables. It covers an ordinary election, and is too
	// short for a first split, which waits for the silent daemon in each survey, followed by a growth of the topic.
	tablesTrustedFor = 3 * time.Second
	// countsAfter is the time without a leader after which the daemon notes Kafka's partition counts, while it still can trust them.
	countsAfter  = time.Second
	doubtTimeout = 5 * time.Second
	// recountInterval is how often it notes them otherwise, for a restart or a freeze. It is the default of metadata.max.age.ms.
	recountInterval = 5 * time.Minute
)

// replica is the daemon as a [doubter] sees it.
type replica interface {
	hasLeader() bool
	// catchUp reports whether the replica has applied all that was committed before the call.
	catchUp(ctx context.Context) bool
	storedCounts(d *lane.Doubt)
	// countsInKafka returns the counts of the large topics without lanes.
	countsInKafka(ctx context.Context) (counts []topicCount, ok bool)
	saveCounts(counts []topicCount)
	loadCounts() []topicCount
}

// doubter finds out when the lane tables of a cluster's daemon may be out of date: from its start, a freeze or the loss of its leader,
// until it has caught up.
type doubter struct {
	replica replica
	next    atomic.Pointer[lane.Doubt]   // applies from its Since on, so a frozen daemon doubts as soon as it wakes
	counts  atomic.Pointer[[]topicCount] // Kafka's, from the last time at which the tables were trusted
}

func newDoubter(r replica) *doubter {
	d := &doubter{replica: r}
	d.counts.Store(new(r.loadCounts()))
	d.doubtFrom(time.Now())
	return d
}

// doubtFrom sets the next doubt, with all counts that are known.
func (d *doubter) doubtFrom(since time.Time) {
	next := &lane.Doubt{Since: since}
	for _, c := range *d.counts.Load() {
		next.Know(c.Topic, c.ID, c.Partitions)
	}
	d.replica.storedCounts(next)
	d.next.Store(next)
}

// recount notes Kafka's partition counts, and reports whether it could do so while the tables were trusted.
func (d *doubter) recount(ctx context.Context) bool {
	if d.Doubt() != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, doubtTimeout)
	defer cancel()
	counts, ok := d.replica.countsInKafka(ctx)
	if !ok || d.Doubt() != nil {
		return false
	}
	if before := d.counts.Swap(&counts); !slices.Equal(*before, counts) {
		d.replica.saveCounts(counts)
	}
	return true
}

// keepCounting runs beside [doubter.run], which a slow broker must not delay.
func (d *doubter) keepCounting(ctx context.Context) {
	for pause := doubtTimeout; await.Sleep(ctx, pause); {
		pause = doubtTimeout
		if d.recount(ctx) {
			pause = recountInterval
		}
	}
}

// Doubt implements gateway.LaneDoubter.
func (d *doubter) Doubt() *lane.Doubt {
	if next := d.next.Load(); time.Since(next.Since) >= 0 {
		return next
	}
	return nil
}

func (d *doubter) run(ctx context.Context) {
	for counted := d.check(ctx, true); await.Sleep(ctx, doubtInterval); {
		counted = d.check(ctx, counted)
	}
}

// check renews the trust in the tables, or prepares for its end. counted and the result say whether the next doubt has its counts.
func (d *doubter) check(ctx context.Context, counted bool) bool {
	ctx, cancel := context.WithTimeout(ctx, doubtTimeout)
	defer cancel()
	now, since := time.Now(), d.next.Load().Since
	trusted := now.Before(since)
	if d.replica.hasLeader() && (trusted || d.replica.catchUp(ctx)) {
		d.next.Store(&lane.Doubt{Since: now.Add(tablesTrustedFor)})
		return false
	}
	if counted || since.Sub(now) > tablesTrustedFor-countsAfter {
		return counted
	}
	d.recount(ctx)
	d.doubtFrom(since)
	return true
}

// startDoubter returns the LaneDoubt of the gateway's configuration.
func startDoubter(p *process) gateway.LaneDoubter {
	if !p.cfg.clustered() {
		return nil
	}
	d := newDoubter(ownReplica{p})
	p.workers.Go(func() { d.run(p.ctx) })
	p.workers.Go(func() { d.keepCounting(p.ctx) })
	return d
}

type ownReplica struct{ p *process }

func (r ownReplica) hasLeader() bool {
	id, _ := r.p.store.Load().Leader()
	return id != 0
}

func (r ownReplica) catchUp(ctx context.Context) bool {
	store := r.p.store.Load()
	leader, _ := store.Leader()
	if leader == r.p.cfg.NodeID {
		return r.stillLeads(ctx)
	}
	members, err := r.p.clientOf(leader).Members(ctx)
	if err != nil {
		return false
	}
	// The last entries may be Raft's own, which are not applied. A replica that has them and rests has applied all others.
	for before := store.Status(); before.Applied < members.Last; {
		if !await.Sleep(ctx, doubtInterval) {
			return false
		}
		now := store.Status()
		if before.LastIndex >= members.Last && now.Applied == before.Applied {
			break
		}
		before = now
	}
	r.p.loop.Load().ReadImage(func(*image.State) {}) // the loop has then taken them from its inbox
	return true
}

// stillLeads asks the followers: a leader that was frozen does not know of its successor.
func (r ownReplica) stillLeads(ctx context.Context) bool {
	confirmed := make(chan error, 1)
	r.p.store.Load().Confirm(func(err error) { confirmed <- err })
	select {
	case err := <-confirmed:
		return err == nil && r.p.leads.Load()
	case <-ctx.Done():
		return false
	}
}

func (r ownReplica) storedCounts(d *lane.Doubt) {
	r.p.loop.Load().ReadImage(func(st *image.State) {
		st.Topics(func(name string, id image.TopicID, partitions int32) { d.Know(name, id, partitions) })
	})
}
