package protocol

import (
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// acceptCompact takes the usual commit of a range member as ev.Compact. For any other it says false and changes nothing.
func (c *offsetCommit) acceptCompact(a Answer) bool {
	if c.frames == nil || !c.inRangeGroup || a.Ends == nil || len(c.msg.Topics) == 0 {
		return false
	}
	r := compactReaders.Get().(*compactReader)
	defer r.end()
	for i := range c.msg.Topics {
		t := &c.msg.Topics[i]
		if topic, ok := c.lookup(a.Topics, t); !ok || !r.readTopic(topic, t.Partitions, c.frames) {
			return false
		}
	}
	a.Ends(c.msg.Group, r.topics, r.ends)
	c.ev.Compact = r.result()
	for i := range c.msg.Topics {
		c.layOut(&c.msg.Topics[i])
	}
	return true
}

// compactReader is scratch memory for one call of acceptCompact. The event gets a copy, so that this memory stays in the core's cache.
type compactReader struct {
	topics     []image.OffsetTopic
	partitions []image.OffsetPartition // of all topics; only their numbers are set
	ends       []int64                 // for each partition its highest offset, and then the end of its log
	ranges     []image.CompactRange    // of all partitions
	frame      krframe.Commit
}

var compactReaders = sync.Pool{New: func() any { return new(compactReader) }}

func (r *compactReader) end() {
	if max(cap(r.partitions), cap(r.ranges)) <= maxKeptEntries {
		r.topics, r.partitions, r.ends, r.ranges = r.topics[:0], r.partitions[:0], r.ends[:0], r.ranges[:0]
		compactReaders.Put(r)
	}
}

func (r *compactReader) readTopic(topic Topic, partitions []kmsg.OffsetCommitRequestTopicPartition, frames FramedCommit) bool {
	from := len(r.partitions)
	if len(partitions) == 0 || from+len(partitions) > krframe.MaxCommitRanges {
		return false
	}
	r.partitions = slices.Grow(r.partitions, len(partitions))[:from+len(partitions)]
	for i := range partitions {
		p := &partitions[i]
		if !within(p.Partition, topic.Partitions) || orEmpty(p.Metadata) != "" || !r.readFrame(p.Partition, frames.Frame(from+i)) {
			return false
		}
		r.partitions[from+i].Partition = p.Partition
	}
	r.topics = append(r.topics, image.OffsetTopic{Name: topic.Name, ID: topic.ID, Partitions: r.partitions[from:]})
	return true
}

func (r *compactReader) readFrame(partition int32, frame []byte) bool {
	f, from := &r.frame, len(r.ranges)
	if frame == nil || krframe.ParseCommitInto(f, frame) != nil || f.Coarse != nil || f.Loads != nil {
		return false
	}
	n := len(f.Ranges)
	if n == 0 || from+n > krframe.MaxCommitRanges {
		return false
	}
	r.ranges = slices.Grow(r.ranges, n)[:from+n]
	highest := int64(-1)
	for i := range f.Ranges {
		e, to := &f.Ranges[i], &r.ranges[from+i]
		if e.Release {
			return false
		}
		to.CommitRange, to.Partition, to.Count = *e, partition, int32(n)
		highest = max(highest, e.Position.Offset)
	}
	r.ends = append(r.ends, highest)
	return true
}

// result returns what was read, with the log ends, in memory of its own.
func (r *compactReader) result() []image.RangeTopic {
	topics, ranges, ends := make([]image.RangeTopic, len(r.topics)), slices.Clone(r.ranges), r.ends
	for i := range topics {
		t, n := &r.topics[i], 0
		for range t.Partitions {
			ranges[n].End, ends = ends[0], ends[1:]
			n += int(ranges[n].Count)
		}
		topics[i].Name, topics[i].ID, topics[i].Compact, ranges = t.Name, t.ID, ranges[:n:n], ranges[n:]
	}
	return topics
}
