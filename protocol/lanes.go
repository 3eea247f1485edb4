package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// realPartition returns the partition that a number of a commit stands for. The table may be nil.
func realPartition(table *lane.Table, number int32) int32 {
	if l, ok := table.Lane(number); ok {
		return l.Partition
	}
	return number
}

// onlyLanes reports whether every number that the request names is that of a lane.
func (f *offsetFetch) onlyLanes(tables *lane.Tables) bool {
	for i := range f.ev.Groups {
		g := &f.ev.Groups[i]
		if g.All || f.apps.Named(g.Group).Scaled() {
			return false
		}
		for _, t := range g.Topics {
			if !allLanes(tables.ByName(t.Topic), t.Partitions) {
				return false
			}
		}
		if f.version < offsetFetchTopicIDs {
			continue
		}
		for _, t := range f.msg.Groups[i].Topics {
			if !allLanes(tables.ByID(t.TopicID), t.Partitions) {
				return false
			}
		}
	}
	return true
}

func allLanes(table *lane.Table, numbers []int32) bool {
	for _, number := range numbers {
		if _, ok := table.Lane(number); !ok {
			return false
		}
	}
	return true
}

// exists reports whether a commit may name a number: a real partition that clients are shown, or a lane. A group without lanes
// refuses that itself, after it has fenced a former member.
func (c *offsetCommit) exists(topic Topic, number int32) bool {
	if in := c.app.Divided(topic.Name); in != nil {
		return within(number, c.scaledSize(in, topic)) && !c.inputChanged(topic)
	}
	table := c.lanes.ByID(topic.ID)
	_, isLane := table.Lane(number)
	return within(number, table.Real(topic.Partitions)) || isLane
}

// startsBlank reports whether a commit is offset 0 of a blank in a dead-letter topic. It is acknowledged and dropped: a reader that is taken
// for a producer, and assigns itself all partitions, sends it with every commit.
func (c *offsetCommit) startsBlank(topic Topic, p *kmsg.OffsetCommitRequestTopicPartition) bool {
	table := c.lanes.ByID(topic.ID)
	return table.BlanksOnly() && p.Offset == 0 &&
		p.Partition >= topic.Partitions && p.Partition < table.Limit(topic.Partitions)
}

// readLanes turns the numbers of lanes in the event into ranges of their real partitions.
func (c *offsetCommit) readLanes() {
	at := 0
	for _, t := range c.ev.Topics {
		table := c.lanes.ByID(t.ID)
		for j := range t.Partitions {
			p := &t.Partitions[j]
			if l, ok := table.Lane(p.Partition); ok {
				if c.ev.Ranges == nil {
					c.ev.Ranges = make([]event.PartitionRanges, c.partitionCount())
				}
				position := keyrange.Position{Offset: p.Offset, LeaderEpoch: max(p.LeaderEpoch, keyrange.NoLeaderEpoch)}
				c.ev.Ranges[at] = event.PartitionRanges{
					Lane: true, Number: p.Partition, Form: image.CommitFine, Entries: []keyrange.CommitRange{{Range: l.Range, Position: position}},
				}
				p.Partition = l.Partition
			}
			at++
		}
	}
}
