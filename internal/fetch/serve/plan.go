package serve

import (
	"time"
	"unique"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/session"
)

// minOptionalWait is the least fetch.max.wait.ms with which idle partitions may be omitted. A client that waits less polls for the end
// of the log.
const minOptionalWait = 100

// fetchTopic is the current meaning of a topic in a request.
type fetchTopic struct {
	numbering
	stopped bool // the view cannot be read
	whole   bool // the broker serves it to a confined client
	// responses is, for a registration topic whose subscriptions are readdressed, the real partitions of the response topic; otherwise 0.
	responses int32
	// name and id are those of the real topic behind a view or a filter. The name is empty if there is neither.
	name string
	id   [16]byte
	odd  oddNumbers
}

// resolveTopics fills f.topics, and returns the real topics that the cache would read.
func (f *cachedFetch) resolveTopics() (names []string) {
	resolver := f.conn.Resolver(f.clientID)
	f.scope = resolver.Scope
	clear(f.topics)
	for _, p := range f.session.Partitions {
		if _, ok := f.topics[p.Topic]; ok {
			continue
		}
		t := fetchTopic{numbering: resolver.topic(p.Topic.Value())}
		switch {
		case t.scaled:
			t.name, t.id = t.view.Topic, t.view.TopicID
			f.levelling = f.levelling || f.scope.App.Input(t.name).Levelling()
			t.stopped = f.cfg.Metadata.InputState(f.conn.service.ctx, t.view) != nil
			f.findResponses(&t, t.name)
		case t.view != nil:
			t.name, t.id = t.view.Topic, t.view.TopicID
			t.stopped = f.cfg.Metadata.ViewState(t.view) != nil
		case f.scope.Confined():
			name := f.conn.nameOf(t.requested)
			t.whole = f.scope.ReadsWhole(name)
			f.findResponses(&t, name)
		case f.filter != nil:
			t.name, t.id = f.filteredTopic(t.requested)
		}
		f.topics[p.Topic] = t
		if t.name != "" {
			names = append(names, t.name)
		}
		if t.lanes != nil {
			names = append(names, t.lanes.Topic)
		} else if (f.conn.pacer.wholes.groups != nil || f.limit.bucket != nil) && t.view == nil {
			if name := f.conn.nameOf(t.requested); name != "" {
				names = append(names, name)
			}
		}
	}
	return names
}

// plan divides the session's partitions between the cache and the broker, and keeps their order.
func (f *cachedFetch) plan() error {
	denied, err := f.authorize(f.resolveTopics())
	if err != nil {
		return err
	}
	f.findOddNumbers()
	f.parts = f.parts[:0]
	f.cached = f.cached[:0]
	f.direct = nil
	f.unfiltered = 0
	f.lanes = lanePlan{}
	now := time.Now()
	mayOmit := session.Incremental(f.req) && f.req.MinBytes > 0 && f.req.MaxWaitMillis >= minOptionalWait
	rack, client := f.remoteRack(), cache.Client(f.conn.client.Sender(f.clientID))
	var lastDirect unique.Handle[session.Topic]
	for _, p := range f.session.Partitions {
		t, r := f.topics[p.Topic], &p.Request
		part := cache.Part{
			Partition: r.Partition, Offset: r.FetchOffset, LeaderEpoch: r.CurrentLeaderEpoch, MaxBytes: r.PartitionMaxBytes,
			Optional: mayOmit && p.AtConfirmedEnd(f.committed(), now), Client: client,
		}
		c := cachedPartition{Partition: p}
		target := f.conn.resolve(t.numbering, r.Partition)
		switch {
		case target.Kind == Scaled || f.scope.Confined() && !t.whole:
			f.scaledPart(&part, t, &target, denied[target.Topic])
			c.marked = true
		case target.Kind == Virtual:
			f.viewPart(&part, t, target.Bucket, denied[target.Topic])
		case target.Kind == Withheld:
			f.withhold(&part, t)
		case target.Numbered():
			if f.hideLane(p.Topic, t.odd, &target) {
				c.passed = new(target.Log)
			}
			c.lane = f.lanePart(&part, &target, denied[target.Topic])
		case !f.filteredPart(&part, t, denied[t.name], now):
			c.lane = f.wholePart(&part, t, r, denied)
			if c.lane != nil {
				break
			}
			if p.Topic != lastDirect {
				topic := p.Topic.Value()
				f.direct, lastDirect = append(f.direct, kmsg.FetchRequestTopic{Topic: topic.Name, TopicID: topic.ID}), p.Topic
			}
			last := &f.direct[len(f.direct)-1]
			last.Partitions = append(last.Partitions, *r)
			if f.isHeldWhole(t, r.Partition, r.FetchOffset) {
				last.Partitions[len(last.Partitions)-1].PartitionMaxBytes = 1
				f.lanes.withheld = true
			}
			continue
		}
		shown := part.Bucket.Log
		shown.Partition = target.shownAs
		c.preferredReplica = f.preferReplica(&part, shown, rack, now)
		f.parts, f.cached = append(f.parts, part), append(f.cached, c)
	}
	f.requestEnds()
	f.planLanes()
	f.limitPaced()
	if f.limit.bucket == nil && f.lanes.paced > f.lanes.count && f.conn.pacer.pace.Overhead() > 0 { // this very fetch has shown it
		f.conn.pacer.wholes.groups = nil
		return f.plan()
	}
	return nil
}

// viewPart completes the part of a virtual partition. denied is the error code of the client's ACLs.
func (f *cachedFetch) viewPart(part *cache.Part, t fetchTopic, bucket fetch.Bucket, denied int16) {
	v := t.view
	part.Topic = v.Name
	switch {
	case f.req.Version < versionFetchBatches:
		part.Refused = kerr.UnsupportedForMessageFormat.Code
	case denied != 0:
		part.Refused = denied
	case bucket.Partition < 0:
		part.Refused = codeUnknownTopic
	case t.stopped:
		part.Refused = codeNotLeader // clients refresh their metadata, which has no leader
	default:
		part.Bucket, part.Refused = bucket, f.cfg.Metadata.EpochError(v, part.Partition, part.LeaderEpoch)
	}
}

// withhold refuses a part so that its client reads Metadata and tries again. The first one of each doubt is logged.
func (f *cachedFetch) withhold(part *cache.Part, t fetchTopic) {
	part.Refused = codeNotLeader
	if f.conn.service.withheldLogged.Swap(t.doubt) != t.doubt {
		f.cfg.Log.Warn("a partition is not served until this daemon has caught up with a leader: its number may have become a lane's",
			zap.String("topic", t.requested.Name), zap.Int32("partition", part.Partition), zap.String("client", f.clientID))
	}
}
