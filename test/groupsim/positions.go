package groupsim

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// The rule of positions (see package image), for groups without a log. Each offset that a client sends is a new number, so the oracle
// knows for which partition a stored one was meant.

const (
	offsetsRetention = time.Minute      // in episodes with an operator
	commandTime      = 15 * time.Second // bounds the time from a request to its record, behind proposals that fail
)

// positions is what the oracle knows of offsets.
type positions struct {
	sent           []sentOffset // by offset - 1
	offsets        []storedOffset
	deletableTo    map[string]time.Duration // by topic: until then a deletion of the operator may take effect
	occupiedAt     time.Duration            // when the group last had a member
	operatorLeaves time.Duration            // 0: the episode has no operator
}

type sentOffset struct {
	topic     string
	partition int32
	at        time.Duration
}

// storedOffset is an offset of the group as of the last record.
type storedOffset struct {
	holding
	offset int64
}

// newOffset returns the entry of a partition for a commit.
func (w *world) newOffset(t *topic, partition int32) image.OffsetPartition {
	w.sent = append(w.sent, sentOffset{t.name, partition, w.now})
	return image.OffsetPartition{Partition: partition, Offset: int64(len(w.sent))}
}

// operate resets or deletes offsets now and then, whether or not the group runs.
func (w *world) operate() {
	w.after(w.upTo(40*time.Second), w.operate)
	t := pick(w, w.topics...)
	if t.partitions == 0 || w.now > w.operatorLeaves {
		return
	}
	req, partition := w.expect(func(event.Result) {}), w.dice.Int32N(t.partitions)
	switch roll := w.dice.IntN(10); {
	case roll < 5:
		topics := []image.OffsetTopic{{Name: t.name, ID: t.id, Partitions: []image.OffsetPartition{w.newOffset(t, partition)}}}
		w.step(&event.Commit{Req: req, Version: 9, Group: groupName, Generation: -1, Retention: -1, Topics: topics})
	case roll < 9:
		w.deletableTo[t.name] = w.now + commandTime
		w.step(event.DeleteOffsets{Req: req, Group: groupName, Topics: []image.PartitionSet{{Topic: t.name, Partitions: []int32{partition}}}})
	default:
		for _, t := range w.topics {
			w.deletableTo[t.name] = w.now + commandTime
		}
		w.step(event.DeleteGroups{Req: req, Groups: []string{groupName}})
	}
}

// checkPositions judges the offsets after a record.
func (w *world) checkPositions() {
	im := w.leader.Image().Group(groupName)
	for _, was := range w.offsets {
		kept := false
		if im != nil {
			_, kept = im.Committed(was.topic, was.id, was.partition)
		}
		if !kept {
			w.checkRemoval(was)
		}
	}
	w.offsets = w.offsets[:0]
	if im == nil {
		return
	}
	for _, t := range im.Topics {
		t.Each(func(partition int32, o image.Offset) {
			if o.Offset <= 0 { // the start of a worker, which passes nothing
				return
			}
			now := storedOffset{holding{topic: t.Topic.Name, id: t.ID, partition: partition}, o.Offset}
			if !w.wasSent(now) {
				w.violate("%s has the offset %d, which nobody has committed for it", now.holding, now.offset)
			}
			w.offsets = append(w.offsets, now)
		})
	}
}

// wasSent also accepts the offset of the task that had the keys of a scaled application's task.
func (w *world) wasSent(o storedOffset) bool {
	if o.offset > int64(len(w.sent)) {
		return false
	}
	sent := w.sent[o.offset-1]
	matches := sent.partition == o.partition
	for factor := int32(1); w.app != nil && factor < w.app.factor(); factor *= 2 {
		matches = matches || sent.partition == o.partition%(factor*w.topic(o.topic).partitions)
	}
	return matches && sent.topic == o.topic
}

func (w *world) checkRemoval(o storedOffset) {
	consumes := func(c *client) bool {
		return !c.excused && c.subscribes(o.topic) && slices.ContainsFunc(c.held, func(h holding) bool { return h.topic == o.topic })
	}
	// As in Kafka, a reset does not extend the retention of a group that has become empty.
	old := w.now+commandTime >= min(w.sent[o.offset-1].at, w.occupiedAt)+w.config.OffsetsRetention
	switch {
	case w.deleted(o.holding):
	case w.now < w.deletableTo[o.topic]:
		w.count("offset deleted")
	case old && !slices.ContainsFunc(w.clients, consumes):
		w.count("offset expired")
	default:
		w.violate("%s loses the offset %d, which Kafka would keep", o.holding, o.offset)
	}
}
