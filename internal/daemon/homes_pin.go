package daemon

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/coordinator/migrate"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/home"
)

// With auto.offset.reset=latest, a partition without a commit would lose the records that arrive during a hand-over. So it is pinned: the
// daemon commits the offset at which its reader began. Fetch names no group, and another reader's offset could skip a whole backlog. So in
// doubt there is no pin, and the hand-over is like any rebalance on Kafka.

// pinQuiet exceeds the usual pause between two fetches. The group's own members have stopped, so a reader that goes on is another's.
const pinQuiet = 750 * time.Millisecond

// fetchWait exceeds the clients' usual wait for records, which is 5 s for franz-go.
const fetchWait = 10 * time.Second

// startOffsets is the Starts of homes.Config.
func (p *process) startOffsets(ctx context.Context, group string, record home.Record, committed map[migrate.Partition]bool) (migrate.Offsets, error) {
	logs, err := p.uncommittedLogs(ctx, record.Spec.Topics, committed)
	if err != nil || len(logs) == 0 {
		return nil, err
	}
	shared, err := p.topicsOfNamesakes(ctx, group, record.Spec.ClientIDs)
	if err != nil {
		return nil, err
	}
	reads := p.firstReads(ctx, logs, record)
	if slices.ContainsFunc(reads, func(r firstRead) bool { return r.goesOn }) && await.Sleep(ctx, pinQuiet) {
		reads = p.firstReads(ctx, logs, record)
	}
	bounds := make([]watch.Bounds, len(logs))
	p.watch.BoundsOf(ctx, logs, watch.Need{Since: time.Now(), Start: true}, func(i int, b watch.Bounds) { bounds[i] = b })
	starts, unpinned := make(migrate.Offsets), make(map[string][]string)
	for i, log := range logs {
		offset, doubt := reads[i].pin(bounds[i], shared[log.Topic])
		if doubt != "" {
			unpinned[doubt] = append(unpinned[doubt], fmt.Sprint(log.Topic, "-", log.Partition))
			continue
		}
		starts[migrate.Partition{Topic: log.Topic, Number: log.Partition}] = migrate.Offset{At: offset, LeaderEpoch: -1, TopicID: log.TopicID}
	}
	for doubt, partitions := range unpinned {
		p.log.Info("partitions without a commit will start by auto.offset.reset",
			zap.String("group", group), zap.String("reason", doubt), zap.Int("count", len(partitions)), zap.String("first", partitions[0]))
	}
	return starts, ctx.Err()
}

// uncommittedLogs returns the partitions in which a group has no offset, topic by topic. It omits views.
func (p *process) uncommittedLogs(ctx context.Context, topics []string, committed map[migrate.Partition]bool) (logs []fetch.Log, err error) {
	if err := p.directory.RefreshTopics(ctx, topics, nil); err != nil {
		return nil, fmt.Errorf("cannot look up the group's topics: %w", err)
	}
	for _, topic := range topics {
		id, partitions, ok := p.directory.LookupName(topic)
		if !ok || p.directory.Views().Named(topic) != nil {
			continue
		}
		for number := range partitions {
			if !committed[migrate.Partition{Topic: topic, Number: number}] {
				logs = append(logs, fetch.Log{Topic: topic, TopicID: id, Partition: number})
			}
		}
	}
	return logs, nil
}

// topicsOfNamesakes returns the topics that members of the daemon's other groups read under any of the client ids.
func (p *process) topicsOfNamesakes(ctx context.Context, group string, clientIDs []string) (map[string]bool, error) {
	topics := make(map[string]bool)
	err := p.loop.Load().ReadGroups(ctx, func(st *image.State, im *image.Group) {
		st.EachHeld(im, func(member int, topic string, _, _ int32) {
			if im.Name != group && !topics[topic] && slices.Contains(clientIDs, im.Members[member].Client.ID) {
				topics[topic] = true
			}
		})
	})
	return topics, err
}

// firstReads asks all daemons for the fetches of each log.
func (p *process) firstReads(ctx context.Context, logs []fetch.Log, record home.Record) []firstRead {
	q, clientIDs := new(readers.Inquiry), record.Spec.ClientIDs
	within, revoking := time.Since(time.UnixMilli(record.Since)), time.Since(time.UnixMilli(int64(record.Epoch)))
	for _, log := range logs {
		for _, id := range clientIDs {
			q.Traces = append(q.Traces, readers.TraceQuery{ClientID: readers.ClientOf(id, ""), Topic: log.Topic, ID: log.TopicID, Number: log.Partition, Within: within})
		}
	}
	replies := slices.DeleteFunc(p.inquire(ctx, q), func(r *readers.Reply) bool { return r == nil })
	someGone := false
	if p.cfg.clustered() {
		_, members := p.membership()
		someGone = len(replies) < len(members)
	}
	reads := make([]firstRead, len(logs))
	for i := range reads {
		reads[i].partial = someGone
		for _, r := range replies {
			for j := range clientIDs {
				reads[i].add(r.Traces[i*len(clientIDs)+j], within, revoking)
			}
		}
	}
	return reads
}

// firstRead sums up the fetches of one partition under the members' client ids.
type firstRead struct {
	found   bool
	lowest  int64 // the offset at which a connection began or resumed
	lasted  bool  // such a connection has lasted until the revocation, as an owner's does
	partial bool  // the first fetch may be missing
	goesOn  bool  // a connection has fetched within pinQuiet
}

// add takes the ages of the members' stay and of their revocation.
func (r *firstRead) add(trace readers.Trace, within, revoking time.Duration) {
	r.partial = r.partial || trace.Covered < within
	for _, run := range trace.Runs {
		r.goesOn = r.goesOn || !run.Closed && run.Last.Age < pinQuiet
		r.partial = r.partial || run.First.Age > within            // a pause of its prefetch also counts as resuming
		lasted := !run.Closed || run.Last.Age < revoking+fetchWait // a client may close it to cancel its fetch
		for _, mark := range []readers.Mark{run.First, run.Resumed} {
			switch {
			case mark.Age > within:
			case !r.found || mark.Offset < r.lowest:
				r.found = true
				r.lowest, r.lasted = mark.Offset, lasted
			case mark.Offset == r.lowest:
				r.lasted = r.lasted || lasted
			}
		}
	}
}

// pin returns the offset to commit, or why there is none. shared says that another group reads the topic under the same client id.
func (r *firstRead) pin(log watch.Bounds, shared bool) (offset int64, doubt string) {
	switch {
	case !r.found:
		return 0, "no first fetch was seen"
	case log.Code != 0:
		return 0, "the log start offset is not known"
	case log.Start == log.High: // every reader begins here
		return log.Start, ""
	case shared || r.goesOn || !r.lasted:
		return 0, "another reader may have the same client id"
	case r.partial && r.lowest > log.Start:
		return 0, "the first fetch may have been missed"
	}
	return max(r.lowest, log.Start), ""
}
