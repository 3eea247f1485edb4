package protocol

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// The offsets of an application that is scaled in place are stored by virtual partition, without marks. Its own clients use virtual
// partitions with marks, and tools real partitions.

// byTool reports whether a commit is no member's. The first version of exactly-once has no generation either.
func (c *offsetCommit) byTool() bool { return c.msg.Generation < 0 && !c.transactional }

// scaledSize returns how many partitions of an input a commit may name.
func (c *offsetCommit) scaledSize(in *scale.Input, topic Topic) int32 {
	switch {
	case !c.byTool():
		return in.Tasks(c.app.Factor)
	case topic.ID != in.ID:
		return topic.Partitions
	}
	return in.Partitions
}

// resetsNewPartition reports whether a tool commits for a partition that an input has gained. Its number is still a task's, so the offset
// is acknowledged and dropped, and the partition will be read from its start. After an error Kafka's reset tool would keep the state.
func (c *offsetCommit) resetsNewPartition(topic Topic, number int32) bool {
	in := c.app.Divided(topic.Name)
	return in != nil && c.byTool() && topic.ID == in.ID && number >= in.Partitions && number < topic.Partitions
}

// inputChanged reports whether a transaction has to abort because an input has grown or was recreated. Producers then send keys to tasks
// that lack their state, before the coordinator can stop those.
func (c *offsetCommit) inputChanged(topic Topic) bool {
	in := c.app.Divided(topic.Name)
	return c.transactional && in != nil && !in.Fits(topic.ID, topic.Partitions)
}

// inputOf returns the scaled input that a commit names, or nil.
func (c *offsetCommit) inputOf(ref *TopicRef) *scale.Input {
	if c.app == nil || ref.ID == noTopicID {
		return c.app.Divided(ref.Name)
	}
	for i := range c.app.Inputs {
		if in := &c.app.Inputs[i]; in.ID == ref.ID {
			return c.app.Divided(in.Topic)
		}
	}
	return nil
}

// unmark removes the marks from the event. A member's offsets keep the id of the input, should the topic have been recreated.
func (c *offsetCommit) unmark() {
	for i, t := range c.ev.Topics {
		in := c.app.Divided(t.Name)
		if in == nil {
			continue
		}
		if !c.byTool() {
			c.ev.Topics[i].ID = in.ID
		}
		for j, p := range t.Partitions {
			t.Partitions[j].LeaderEpoch = c.app.Marking(t.Name).Real(p.LeaderEpoch)
		}
	}
}

// askForTasks makes the event of a tool ask for the virtual partitions of the real ones that it names.
func (f *offsetFetch) askForTasks() {
	total := 0
	for i, g := range f.ev.Groups {
		app := f.apps.Named(g.Group)
		if !app.Scaled() || app.InScope(*f.ev.ClientID) {
			continue
		}
		for j, t := range g.Topics {
			in := app.Divided(t.Topic)
			if in == nil {
				continue
			}
			if f.named == nil {
				f.named = make(map[[2]int][]int32)
			}
			f.named[[2]int{i, j}] = t.Partitions
			g.Topics[j].Partitions = in.Virtual(t.Partitions, app.Factor)
			if total += len(g.Topics[j].Partitions); total > maxPartitions {
				f.failed = image.InvalidRequest
				return
			}
		}
	}
}

// showScaled adapts the offsets of the request's group i to its sender.
func (f *offsetFetch) showScaled(i int, g *event.FetchedGroup) {
	app := f.apps.Named(g.Group)
	if !app.Scaled() {
		return
	}
	for j, t := range f.ev.Groups[i].Topics {
		if named, ok := f.named[[2]int{i, j}]; ok {
			t.Partitions = named // the first version lists them beside an error
			f.ev.Groups[i].Topics[j] = t
		}
	}
	inScope := app.InScope(*f.ev.ClientID)
	for j := range g.Topics {
		t := &g.Topics[j]
		switch in := app.Divided(t.Topic); {
		case in == nil:
		case inScope:
			for k, p := range t.Partitions {
				if p.Offset >= 0 {
					t.Partitions[k].LeaderEpoch = app.Marking(t.Topic).Shown(p.LeaderEpoch)
				}
			}
		default:
			t.Partitions = lowestOffsets(t.Partitions, in, in.Factor(app.Factor), f.named[[2]int{i, j}])
		}
	}
}

// lowestOffsets gives each real partition the lowest offset of its tasks, and none if one of them has none. It returns the named
// partitions, or with nil all that have an offset.
func lowestOffsets(virtual []event.FetchedPartition, in *scale.Input, factor int32, named []int32) (out []event.FetchedPartition) {
	lowest, tasks := make(map[int32]event.FetchedPartition), make(map[int32]int32)
	all := named == nil
	for _, p := range virtual {
		p.Partition %= in.Partitions
		low, seen := lowest[p.Partition]
		if !seen || p.Code != image.None || low.Code == image.None && p.Offset < low.Offset {
			lowest[p.Partition] = p
		}
		tasks[p.Partition]++
		if all && tasks[p.Partition] == factor {
			named = append(named, p.Partition)
		}
	}
	for _, partition := range named {
		p, ok := lowest[partition]
		if !ok {
			p = event.FetchedPartition{Partition: partition, Offset: -1, LeaderEpoch: -1}
		}
		out = append(out, p)
	}
	return out
}
