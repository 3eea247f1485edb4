package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// FineCommit is an OffsetCommit request whose partitions are still encoded. Its event usually has event.Commit.Compact.
type FineCommit interface {
	kmsg.Request
	// Fine returns the request without its partitions, and the partitions of each of its topics.
	Fine() (*kmsg.OffsetCommitRequest, []krframe.FinePartitions)
	// General returns the same request as a [FramedCommit].
	General() kmsg.Request
}

// compactCommit is the fast path of a [FineCommit]. Unusual requests fall back to offsetCommit, after expand.
type compactCommit struct {
	offsetCommit
	fine       FineCommit
	partitions []krframe.FinePartitions // by topic
	compact    [1]image.RangeTopic
}

func newCompactCommit(f FineCommit) *compactCommit {
	msg, partitions := f.Fine()
	c := &compactCommit{fine: f, partitions: partitions}
	c.init(msg)
	c.allTagged = true
	return c
}

// expand gives offsetCommit the partitions of the request.
func (c *compactCommit) expand() {
	if c.frames == nil {
		c.frames, c.framed = c.fine.General().(FramedCommit), true
		c.msg = c.frames.Commit()
	}
}

// Question implements [Questioner].
func (c *compactCommit) Question(q *Question, isRange func(group string) bool) {
	c.inRangeGroup = isRange(c.msg.Group)
	q.Purpose = ToStore
	for i := range c.partitions {
		if ref, ok := c.topicRef(&c.msg.Topics[i]); ok {
			ref.include(c.partitions[i].Lowest)
			ref.include(c.partitions[i].Highest)
			q.Topics = append(q.Topics, ref)
		}
	}
}

// Accept implements [Questioner].
func (c *compactCommit) Accept(a Answer) {
	if !c.inRangeGroup || a.Ends == nil || !c.readCompact(a.Topics) {
		c.ev.Compact = nil
		c.expand()
		c.offsetCommit.Accept(a)
		return
	}
	cached := a.CachedEnds != nil
	for i := 0; cached && i < len(c.ev.Compact); i++ {
		cached = a.CachedEnds(&c.ev.Compact[i])
	}
	if !cached {
		c.lookUpEnds(a)
	}
}

// readCompact fills ev.Compact, with each partition's highest offset as its end, and lays the response out. It says false unless all
// partitions exist, all ranges are well-formed, and none is released.
func (c *compactCommit) readCompact(metadata Lookup) bool {
	c.ev.Compact, c.resp.Topics = c.compact[:0], c.respTopic[:0]
	total := 0
	for i, partitions := range c.partitions {
		t := &c.msg.Topics[i]
		topic, ok := c.lookup(metadata, t)
		if total += partitions.Ranges; !ok || !within(partitions.Highest, topic.Partitions) || total > krframe.MaxCommitRanges {
			return false
		}
		ranges, results := make([]image.CompactRange, partitions.Ranges), make([]kmsg.OffsetCommitResponseTopicPartition, partitions.Count)
		if !readPartitions(partitions, ranges, results) {
			return false
		}
		c.ev.Compact = append(c.ev.Compact, image.RangeTopic{Name: topic.Name, ID: topic.ID, Compact: ranges})
		c.resp.Topics = append(c.resp.Topics, kmsg.OffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: results})
	}
	return true
}

func readPartitions(from krframe.FinePartitions, ranges []image.CompactRange, results []kmsg.OffsetCommitResponseTopicPartition) bool {
	for i := range results {
		partition, frame := from.Next()
		n, highest := frame.Len(), int64(-1)
		for j := range n {
			to := &ranges[j].CommitRange
			if !frame.Read(j, to) || to.Release {
				return false
			}
			highest = max(highest, to.Position.Offset)
		}
		first := &ranges[0]
		first.End, first.Partition, first.Count, results[i].Partition = highest, partition, int32(n), partition
		ranges = ranges[n:]
	}
	return true
}

// lookUpEnds replaces the End of each partition of ev.Compact by its log end offset.
func (c *compactCommit) lookUpEnds(a Answer) {
	topics := make([]image.OffsetTopic, len(c.ev.Compact))
	var ends []int64
	for i := range topics {
		t := &c.ev.Compact[i]
		topics[i] = image.OffsetTopic{Name: t.Name, ID: t.ID, Partitions: make([]image.OffsetPartition, 0, c.partitions[i].Count)}
		for rest := t.Compact; len(rest) > 0; rest = rest[rest[0].Count:] {
			topics[i].Partitions = append(topics[i].Partitions, image.OffsetPartition{Partition: rest[0].Partition})
			ends = append(ends, rest[0].End)
		}
	}
	a.Ends(c.msg.Group, topics, ends)
	for i := range topics {
		for rest := c.ev.Compact[i].Compact; len(rest) > 0; rest = rest[rest[0].Count:] {
			rest[0].End, ends = ends[0], ends[1:]
		}
	}
}

// Fail implements [Request].
func (c *compactCommit) Fail(code image.Code) kmsg.Response {
	c.expand()
	return c.offsetCommit.Fail(code)
}
