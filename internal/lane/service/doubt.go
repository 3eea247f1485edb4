package service

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/raftstore"
)

const (
	doubtInterval = 250 * time.Millisecond
	// tablesTrustedFor is how long after it last had a leader a daemon relies on its lane tables. It covers an ordinary election. The leader
	// grants no new number for that long after a daemon has fallen silent.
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
	loadChallenges() *lane.Tables
}

// doubter finds out when the lane tables of a cluster's daemon may be out of date: from its start, a freeze or the loss of its leader,
// until it has caught up.
type doubter struct {
	replica replica
	next    atomic.Pointer[lane.Doubt]   // applies from its Since on, so a frozen daemon doubts as soon as it wakes
	counts  atomic.Pointer[[]topicCount] // Kafka's, from the last time at which the tables were trusted
	// challenges are those that were saved before the start; nil once the tables have been trusted. Only [doubter.run] changes it.
	challenges *lane.Tables
	saving     sync.Mutex // keeps older challenges from replacing newer ones in their file
}

func newDoubter(r replica) *doubter {
	d := &doubter{replica: r, challenges: r.loadChallenges()}
	d.counts.Store(new(r.loadCounts()))
	d.doubtFrom(time.Now())
	return d
}

// doubtFrom sets the next doubt, with all counts that are known.
func (d *doubter) doubtFrom(since time.Time) {
	next := &lane.Doubt{Since: since, Challenges: d.challenges}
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

// Doubt returns nil while the tables are trusted.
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
		d.challenges = nil
		return false
	}
	if counted || since.Sub(now) > tablesTrustedFor-countsAfter {
		return counted
	}
	d.recount(ctx)
	d.doubtFrom(since)
	return true
}

// StartDoubting begins to watch whether the lane tables of a cluster's daemon may be stale. Its workers run until ctx ends.
func (svc *Service) StartDoubting(ctx context.Context, workers *sync.WaitGroup) {
	d := newDoubter(ownReplica{svc.node, &svc.cfg})
	workers.Go(func() { d.run(ctx) })
	workers.Go(func() { d.keepCounting(ctx) })
	svc.doubter.Store(d)
}

// Doubt implements gateway.LaneDoubter. It returns nil before StartDoubting.
func (svc *Service) Doubt() *lane.Doubt {
	if d := svc.doubter.Load(); d != nil {
		return d.Doubt()
	}
	return nil
}

// unconfirmed returns [event.Survey.Unconfirmed]. lags says that one of the daemons that were asked has not confirmed the table.
func (svc *Service) unconfirmed(lags bool) *event.Unconfirmed {
	if !svc.node.Clustered() {
		return nil
	}
	silentFor, asked := time.Duration(math.MaxInt64), svc.node.Peers()
	_, members := svc.node.Membership()
	if lags {
		silentFor = 0
	} else if len(asked)+1 == len(members) {
		return nil
	}
	for _, m := range members {
		if m.ID != svc.node.ID() && m.Silent >= 0 && !slices.ContainsFunc(asked, func(c *admin.Client) bool { return c.ID == m.ID }) {
			silentFor = min(silentFor, m.Silent)
		}
	}
	return &event.Unconfirmed{SilentFor: silentFor, TrustsFor: svc.node.Store().LeaderTimeout() + tablesTrustedFor}
}

type ownReplica struct {
	node Node
	cfg  *Config
}

func (r ownReplica) hasLeader() bool { return r.node.HasLeader() }

func (r ownReplica) loadChallenges() *lane.Tables { return r.cfg.loadChallenges() }

func (r ownReplica) catchUp(ctx context.Context) bool {
	store := r.node.Store()
	leader, _ := store.Leader()
	if leader == r.node.ID() {
		return confirmLeadership(ctx, store) == nil && r.node.Leads()
	}
	members, err := r.node.ClientOf(leader).Members(ctx)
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
	r.node.Loop().ReadImage(func(*image.State) {}) // the loop has then taken them from its inbox
	return true
}

// confirmLeadership asks the followers: a leader that was frozen does not know of its successor.
func confirmLeadership(ctx context.Context, store *raftstore.Store) error {
	confirmed := make(chan error, 1)
	store.Confirm(func(err error) { confirmed <- err })
	select {
	case err := <-confirmed:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r ownReplica) storedCounts(d *lane.Doubt) {
	r.node.Loop().ReadImage(func(st *image.State) {
		st.Topics(func(name string, id image.TopicID, partitions int32) { d.Know(name, id, partitions) })
	})
}
