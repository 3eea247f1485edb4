package protocol

// OffsetCommit, key 8.
//
//	v0   offsets kept in ZooKeeper; gone
//	v1   generation, member id, a timestamp for each partition; gone
//	v2   retention time instead of the timestamps
//	v3   throttle time in the response
//	v4   throttling after the response
//	v5   no retention time (KIP-211)
//	v6   leader epoch (KIP-320)
//	v7   group instance id (KIP-345)
//	v8   flexible
//	v9   the generation may be a member epoch (KIP-848); GROUP_ID_NOT_FOUND for a missing group
//	v10  topic ids instead of names, in both directions

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

const (
	offsetCommitRetentionLast = 4
	offsetCommitTopicIDs      = 10
)

// offsetCommit is on the path that has to be fast: the response is laid out while the request is read, so that the loop
// has nothing to do for a commit that succeeds, and a commit of one topic costs four allocations.
type offsetCommit struct {
	msg  *kmsg.OffsetCommitRequest
	ev   event.Commit
	resp kmsg.OffsetCommitResponse

	// places locates the event's partitions in the response, and sources in the request (index of the topic, of the partition in the
	// topic, and of the partition over all topics). Both are nil if the order is the same.
	places  []*kmsg.OffsetCommitResponseTopicPartition
	sources [][3]int

	inRangeGroup  bool
	lanes         *lane.Tables
	app           *scale.App // nil: the group is not that of a scaled application
	transactional bool
	framed        bool         // some partition may have a frame
	allTagged     bool         // every partition has a frame in a tagged field
	frames        FramedCommit // nil: they are in the unknown tags

	topic     [1]image.OffsetTopic
	respTopic [1]kmsg.OffsetCommitResponseTopic
}

func newOffsetCommit(msg *kmsg.OffsetCommitRequest) *offsetCommit {
	c := new(offsetCommit)
	c.init(msg)
	return c
}

func (c *offsetCommit) init(msg *kmsg.OffsetCommitRequest) {
	c.msg = msg
	c.ev = event.Commit{
		Version:    msg.Version,
		Group:      msg.Group,
		MemberID:   msg.MemberID,
		InstanceID: msg.InstanceID,
		Generation: msg.Generation,
		Retention:  -1,
	}
	if msg.Version <= offsetCommitRetentionLast && msg.RetentionTimeMillis >= 0 {
		c.ev.Retention = durationOf(msg.RetentionTimeMillis)
	}
	c.resp.Version = msg.Version
}

func newFramedCommit(f FramedCommit) *offsetCommit {
	c := newOffsetCommit(f.Commit())
	c.frames, c.framed = f, true
	return c
}

// durationOf converts milliseconds to a duration, saturating instead of overflowing.
func durationOf(ms int64) time.Duration {
	const most = int64(1<<63-1) / int64(time.Millisecond)
	return time.Duration(min(ms, most)) * time.Millisecond
}

func (c *offsetCommit) lookup(metadata Lookup, t *kmsg.OffsetCommitRequestTopic) (Topic, bool) {
	if c.msg.Version >= offsetCommitTopicIDs {
		return byID(metadata, t.TopicID)
	}
	return metadata.ByName(t.Topic)
}

// Question implements [Questioner].
func (c *offsetCommit) Question(q *Question, isRange func(group string) bool) {
	c.inRangeGroup, c.lanes = isRange(c.msg.Group), q.Lanes
	if app := q.Apps.Named(c.msg.Group); app.Scaled() {
		c.app, c.lanes = app, nil
		q.Uncached = c.transactional // see inputChanged
	}
	q.Purpose = ToStore
	for i := range c.msg.Topics {
		t := &c.msg.Topics[i]
		if ref, ok := c.topicRef(t); ok {
			table := c.lanes.ByName(t.Topic)
			if ref.ID != noTopicID {
				table = c.lanes.ByID(ref.ID)
			}
			in := c.inputOf(&ref)
			for j := range t.Partitions {
				partition := realPartition(table, t.Partitions[j].Partition)
				if in != nil {
					partition %= in.Partitions
				}
				ref.include(partition)
			}
			q.Topics = append(q.Topics, ref)
		}
	}
}

// topicRef names a topic without its partitions. It returns false for the zero topic id, which needs no lookup in Kafka.
func (c *offsetCommit) topicRef(t *kmsg.OffsetCommitRequestTopic) (TopicRef, bool) {
	if c.msg.Version >= offsetCommitTopicIDs {
		return partitionsOf(t.Topic, t.TopicID), t.TopicID != noTopicID
	}
	return partitionsOf(t.Topic, noTopicID), true
}

func (c *offsetCommit) allExist(topic Topic, partitions []kmsg.OffsetCommitRequestTopicPartition) bool {
	if c.lanes == nil && c.app == nil {
		return allWithin(partitions, topic.Partitions)
	}
	return !slices.ContainsFunc(partitions, func(p kmsg.OffsetCommitRequestTopicPartition) bool { return !c.exists(topic, p.Partition) })
}

func allWithin(partitions []kmsg.OffsetCommitRequestTopicPartition, count int32) bool {
	for i := range partitions {
		if !within(partitions[i].Partition, count) {
			return false
		}
	}
	return true
}

func within(partition, count int32) bool { return partition >= 0 && partition < count }

// Accept implements [Questioner].
func (c *offsetCommit) Accept(a Answer) {
	c.ev.Topics, c.resp.Topics = c.topic[:0], c.respTopic[:0]
	if len(c.msg.Topics) > 1 {
		c.ev.Topics = make([]image.OffsetTopic, 0, len(c.msg.Topics))
		c.resp.Topics = make([]kmsg.OffsetCommitResponseTopic, 0, len(c.msg.Topics))
	}
	clean := true
	for i := range c.msg.Topics {
		t := &c.msg.Topics[i]
		topic, ok := c.lookup(a.Topics, t)
		if !ok || !c.allExist(topic, t.Partitions) {
			clean = false
			break
		}
		c.addTopic(t, topic)
	}
	if !clean {
		c.resolveSome(a.Topics, a.Absent)
	}
	if c.framed {
		c.readFrames()
	}
	if c.lanes != nil {
		c.readLanes()
	}
	if c.app != nil {
		c.unmark()
	}
	if c.inRangeGroup && a.Ends != nil && len(c.ev.Topics) > 0 { // a classic group may commit beyond the log end, as in Kafka
		c.ev.Ends = c.highestOffsets()
		a.Ends(c.msg.Group, c.ev.Topics, c.ev.Ends)
	}
}

// readFrames reads the frames of the event's partitions.
func (c *offsetCommit) readFrames() {
	r := rangeReader{inRangeGroup: c.inRangeGroup, ranges: make([]event.PartitionRanges, 0, c.partitionCount())}
	c.eachSource(func(i int, p *kmsg.OffsetCommitRequestTopicPartition) {
		frame, ok := c.frame(i, p)
		r.read(frame, ok, p.Metadata)
	})
	if r.found {
		c.ev.Ranges = r.ranges
	}
}

// frame returns the frame of the request's partition i, counted over all topics.
func (c *offsetCommit) frame(i int, p *kmsg.OffsetCommitRequestTopicPartition) (frame []byte, ok bool) {
	if c.frames != nil {
		frame = c.frames.Frame(i)
		return frame, frame != nil
	}
	return frameTag(&p.UnknownTags)
}

// eachSource visits the request's partitions that are in the event, in its order, with their number over all topics.
func (c *offsetCommit) eachSource(f func(i int, p *kmsg.OffsetCommitRequestTopicPartition)) {
	if c.sources != nil {
		for _, s := range c.sources {
			f(s[2], &c.msg.Topics[s[0]].Partitions[s[1]])
		}
		return
	}
	n := 0
	for i := range c.msg.Topics {
		for j := range c.msg.Topics[i].Partitions {
			f(n, &c.msg.Topics[i].Partitions[j])
			n++
		}
	}
}

// partitionCount returns how many partitions the event has.
func (c *offsetCommit) partitionCount() (n int) {
	for i := range c.ev.Topics {
		n += len(c.ev.Topics[i].Partitions)
	}
	return n
}

// highestOffsets returns the highest committed offset of each partition of the event.
func (c *offsetCommit) highestOffsets() []int64 {
	offsets := make([]int64, 0, c.partitionCount())
	for i := range c.ev.Topics {
		t := &c.ev.Topics[i]
		for j := range t.Partitions {
			at := t.Partitions[j].Offset
			if c.ev.Ranges != nil {
				at = highestOffset(at, &c.ev.Ranges[len(offsets)])
			}
			offsets = append(offsets, at)
		}
	}
	return offsets
}

// addTopic adds a topic all of whose partitions exist.
func (c *offsetCommit) addTopic(t *kmsg.OffsetCommitRequestTopic, topic Topic) {
	if len(t.Partitions) == 0 {
		return
	}
	c.layOut(t)
	ps := make([]image.OffsetPartition, len(t.Partitions))
	for i := range t.Partitions {
		ps[i] = offsetPartition(&t.Partitions[i])
		c.framed = c.framed || mayHaveFrame(&t.Partitions[i])
	}
	c.ev.Topics = append(c.ev.Topics, image.OffsetTopic{Name: topic.Name, ID: topic.ID, Partitions: ps})
}

// layOut adds a topic to the response, without errors.
func (c *offsetCommit) layOut(t *kmsg.OffsetCommitRequestTopic) {
	results := make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))
	c.resp.Topics = append(c.resp.Topics, kmsg.OffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: results})
	for i := range t.Partitions {
		results[i].Partition = t.Partitions[i].Partition
	}
}

func offsetPartition(p *kmsg.OffsetCommitRequestTopicPartition) image.OffsetPartition {
	return image.OffsetPartition{
		Partition:   p.Partition,
		LeaderEpoch: p.LeaderEpoch, // kmsg gives -1 before v6
		Offset:      p.Offset,
		Metadata:    orEmpty(p.Metadata),
	}
}

// Event implements [Request]. There is none when no partition exists: the group is then not asked at all.
func (c *offsetCommit) Event(id event.ReqID) event.Event {
	if len(c.ev.Topics) == 0 && c.ev.Compact == nil {
		return nil
	}
	c.ev.Req = id
	return &c.ev
}
