package ranges_test

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// client is a member of the group, or would be.
type client struct {
	w          *rangeWorld
	name       string
	id         string
	instance   *string
	plain      bool
	protocols  []string
	topics     []string
	workers    []keyrange.DeclaredWorker
	reset      keyrange.Reset
	session    time.Duration
	generation int32
	protocol   string
	applied    keyrange.Lease
	has        *image.RangeAssignment
	owned      []image.PartitionSet // of a cooperative member, what it says it holds
	joins      int
}

func (w *rangeWorld) worker(ids ...string) *client {
	c := &client{w: w, name: ids[0], topics: []string{"t"}, session: 30 * time.Second, protocols: []string{image.RangeProtocol}}
	for _, id := range ids {
		c.workers = append(c.workers, keyrange.DeclaredWorker{ID: id, Weight: 100})
	}
	return c
}

func (w *rangeWorld) plainClient(name string, protocols ...string) *client {
	return &client{w: w, name: name, plain: true, topics: []string{"t"}, session: 30 * time.Second, protocols: protocols}
}

func (c *client) held() []event.HeldRange {
	var out []event.HeldRange
	if c.has == nil {
		return nil
	}
	for _, t := range c.has.Topics {
		for _, p := range t.Partitions {
			for _, r := range p.Ranges {
				out = append(out, event.HeldRange{Topic: t.Topic, Partition: p.Partition, Range: r.Range, Lease: r.Lease})
			}
		}
	}
	return out
}

// joinEvent is the member's JoinGroup as it would send it now.
func (c *client) joinEvent() event.Join {
	c.joins++
	j := event.Join{
		Req: c.w.Request(c.name + " join"), Version: 3, Group: c.w.group, MemberID: c.id, InstanceID: c.instance,
		Client: image.Client{ID: c.name, Host: "/127.0.0.1"}, SessionTimeout: c.session, RebalanceTimeout: time.Minute,
		ProtocolType: consumerproto.Type, FreshID: fmt.Sprint("id", c.joins),
		Subscription: &event.Subscription{Topics: c.topics, Owned: c.owned, Cooperative: slices.Equal(c.protocols, []string{"cooperative-sticky"})},
	}
	for _, p := range c.protocols {
		j.Protocols = append(j.Protocols, image.Protocol{Name: p, Metadata: grouptest.Subscription(0, c.topics...)})
	}
	if !c.plain {
		j.Range = &event.RangeSubscription{Applied: c.applied, Reset: c.reset, Workers: c.workers, Held: c.held()}
	}
	return j
}

// send sends a JoinGroup and takes its answer.
func (c *client) send(j event.Join) event.JoinResult {
	c.w.T.Helper()
	c.w.do(j)
	r, ok := c.w.replies[j.Req].(event.JoinResult)
	if !ok {
		c.w.T.Fatalf("%s: the join is not answered", c.name)
	}
	if r.Code == image.None {
		c.id, c.generation, c.protocol = r.MemberID, r.Generation, *r.ProtocolName
	}
	return r
}

// join joins and demands that it works.
func (c *client) join() {
	c.w.T.Helper()
	if r := c.send(c.joinEvent()); r.Code != image.None {
		c.w.T.Fatalf("%s: join: %s", c.name, r.Code)
	}
}

func (c *client) syncEvent() event.Sync {
	protocolType := consumerproto.Type
	return event.Sync{
		Req: c.w.Request(c.name + " sync"), Version: 5, Group: c.w.group, MemberID: c.id, InstanceID: c.instance,
		Generation: c.generation, ProtocolType: &protocolType, ProtocolName: &c.protocol,
	}
}

// take applies the answer to a sync.
func (c *client) take(req event.ReqID) {
	c.w.T.Helper()
	r, ok := c.w.replies[req].(event.SyncResult)
	if !ok {
		c.w.T.Fatalf("%s: the sync is not answered", c.name)
	}
	if r.Code != image.None || r.Shared == nil {
		c.w.T.Fatalf("%s: sync: %s %v", c.name, r.Code, r.Shared)
	}
	c.has = r.Shared
	c.applied = max(c.applied, r.Shared.Epoch)
	c.owned = nil
	for _, t := range c.has.Topics {
		set := image.PartitionSet{Topic: t.Topic}
		for _, p := range t.Partitions {
			set.Partitions = append(set.Partitions, p.Partition)
		}
		c.owned = append(c.owned, set)
	}
}

// sync syncs and applies the assignment.
func (c *client) sync() {
	c.w.T.Helper()
	s := c.syncEvent()
	c.w.do(s)
	c.take(s.Req)
}

// rejoin joins and syncs.
func (c *client) rejoin() {
	c.w.T.Helper()
	before := c.owned
	c.join()
	c.sync()
	if slices.Equal(c.protocols, []string{"cooperative-sticky"}) && slices.ContainsFunc(before, func(s image.PartitionSet) bool {
		return slices.ContainsFunc(s.Partitions, func(p int32) bool { return !slices.Contains(c.partitions(), p) })
	}) {
		c.join() // it has given up something, and says so
		c.sync()
	}
}

func (c *client) beat() image.Code {
	c.w.T.Helper()
	h := event.Heartbeat{Req: c.w.Request(c.name + " heartbeat"), Group: c.w.group, MemberID: c.id, InstanceID: c.instance, Generation: c.generation}
	c.w.do(h)
	return c.w.replies[h.Req].(event.HeartbeatResult).Code
}

func (c *client) leave() {
	c.w.T.Helper()
	l := event.Leave{Req: c.w.Request(c.name + " leave"), Version: 3, Group: c.w.group, Members: []event.LeaveMember{{MemberID: c.id, InstanceID: c.instance}}}
	c.w.do(l)
	if r := c.w.replies[l.Req].(event.LeaveResult); r.Code != image.None || r.Members[0].Code != image.None {
		c.w.T.Fatalf("%s: leave: %+v", c.name, r)
	}
	c.has = nil
}

// entries makes commit entries of all that the client holds of a partition that ok selects.
func (c *client) entries(partition int32, offset int64, release bool, ok func(image.AssignedRange) bool) []keyrange.CommitRange {
	var out []keyrange.CommitRange
	for _, t := range c.has.Topics {
		for _, p := range t.Partitions {
			for _, r := range p.Ranges {
				if p.Partition == partition && ok(r) {
					out = append(out, keyrange.CommitRange{Range: r.Range, Lease: r.Lease, Release: release, Position: keyrange.Position{Offset: offset, LeaderEpoch: 0}})
				}
			}
		}
	}
	return out
}

func all(image.AssignedRange) bool { return true }

func draining(r image.AssignedRange) bool { return r.Draining }

func keeping(r image.AssignedRange) bool { return !r.Draining }

func (c *client) commitOf(partition int32) event.Commit {
	return event.Commit{
		Req: c.w.Request(c.name + " commit"), Version: 8, Group: c.w.group, MemberID: c.id, InstanceID: c.instance, Generation: c.generation,
		Topics: []image.OffsetTopic{{Name: "t", ID: c.w.id, Partitions: []image.OffsetPartition{{Partition: partition, LeaderEpoch: -1}}}},
		Ends:   []int64{c.w.logOf("t", partition)[1]},
	}
}

// commit sends ranges of a partition and returns the answer.
func (c *client) commit(partition int32, entries []keyrange.CommitRange) *event.CommitResult {
	c.w.T.Helper()
	e := c.commitOf(partition)
	e.Ranges = []event.PartitionRanges{{Form: image.CommitFine, Entries: entries}}
	c.w.do(&e)
	return c.w.replies[e.Req].(*event.CommitResult)
}

// mustCommit demands that everything is taken.
func (c *client) mustCommit(partition int32, entries []keyrange.CommitRange) {
	c.w.T.Helper()
	if r := c.commit(partition, entries); r.Code != image.None || r.Partitions != nil || r.Refused != nil {
		c.w.T.Fatalf("%s: commit: %+v", c.name, r)
	}
}

// commitPlain commits an offset of a partition as a plain client does.
func (c *client) commitPlain(partition int32, offset int64) image.Code {
	c.w.T.Helper()
	e := c.commitOf(partition)
	e.Topics[0].Partitions[0].Offset = offset
	c.w.do(&e)
	r := c.w.replies[e.Req].(*event.CommitResult)
	if r.Partitions != nil {
		return r.Partitions[0]
	}
	return r.Code
}

// release gives back what is draining of a partition.
func (c *client) release(partition int32, offset int64) {
	c.w.T.Helper()
	c.mustCommit(partition, c.entries(partition, offset, true, draining))
	c.forget(partition)
}

// slots is how many slots of a partition the client knows to hold, draining ones not counted.
func (c *client) slots(partition int32) uint64 {
	n := uint64(0)
	if c.has == nil {
		return 0
	}
	for _, t := range c.has.Topics {
		for _, p := range t.Partitions {
			for _, r := range p.Ranges {
				if p.Partition == partition && !r.Draining {
					n += r.Range.Size()
				}
			}
		}
	}
	return n
}

// giveBack releases all that is draining, at the highest offset of its partition, and tells whether there was anything.
func (c *client) giveBack() bool {
	c.w.T.Helper()
	gave := false
	for _, p := range c.partitions() {
		pi := c.w.image().Ranges.Partition("t", c.w.id, p)
		if pi == nil {
			continue // of a topic that is gone
		}
		high, _ := pi.Frontier.High(keyrange.Whole())
		e := c.entries(p, high.Offset, true, draining)
		if len(e) > 0 && !c.plain {
			c.mustCommit(p, e)
			c.forget(p)
			gave = true
		}
	}
	return gave
}

// forget drops what is draining of a partition from what the client holds.
func (c *client) forget(partition int32) {
	for i := range c.has.Topics {
		for j := range c.has.Topics[i].Partitions {
			if p := &c.has.Topics[i].Partitions[j]; p.Partition == partition {
				p.Ranges = slices.DeleteFunc(p.Ranges, draining)
			}
		}
	}
}

func (c *client) partitions() []int32 {
	set := make(map[int32]struct{})
	for _, h := range c.held() {
		set[h.Partition] = struct{}{}
	}
	return slices.Sorted(maps.Keys(set))
}
