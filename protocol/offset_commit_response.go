package protocol

// The responses to OffsetCommit; offset_commit.go has the request and its versions.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// resolveSome lays out the response as Kafka does when a topic or partition does not exist: first the rejected partitions, each topic
// where it was first rejected, then the partitions that go to the group, appended to their topic.
func (c *offsetCommit) resolveSome(metadata Lookup, absent image.Code) {
	c.ev.Topics = nil
	c.resp.Topics = nil
	c.sources = [][3]int{}
	c.framed = c.frames != nil
	before := 0 // partitions of the topics before
	type place struct{ topic, partition int }
	var order []place
	at := make(map[respKey]int, len(c.msg.Topics))
	add := func(t *kmsg.OffsetCommitRequestTopic, partition int32, code image.Code) place {
		key := respKey{t.Topic, t.TopicID}
		n, ok := at[key]
		if !ok {
			n = len(c.resp.Topics)
			at[key] = n
			c.resp.Topics = append(c.resp.Topics, kmsg.OffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID})
		}
		out := &c.resp.Topics[n]
		out.Partitions = append(out.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: partition, ErrorCode: int16(code)})
		return place{n, len(out.Partitions) - 1}
	}
	unknown := image.UnknownTopicOrPartition
	if c.msg.Version >= offsetCommitTopicIDs {
		unknown = image.UnknownTopicID
	}
	beyond := image.UnknownTopicOrPartition
	if absent != image.None {
		unknown, beyond = absent, absent
	}
	for i := range c.msg.Topics {
		t := &c.msg.Topics[i]
		topic, ok := c.lookup(metadata, t)
		for j := range t.Partitions {
			switch {
			case !ok && c.msg.Version >= offsetCommitTopicIDs && t.TopicID == noTopicID:
				add(t, t.Partitions[j].Partition, image.UnknownTopicID)
			case !ok:
				add(t, t.Partitions[j].Partition, unknown)
			case c.inputChanged(topic):
				add(t, t.Partitions[j].Partition, image.IllegalGeneration)
			case absent == image.None && (c.startsBlank(topic, &t.Partitions[j]) || c.resetsNewPartition(topic, t.Partitions[j].Partition)):
				add(t, t.Partitions[j].Partition, image.None)
			case !c.exists(topic, t.Partitions[j].Partition):
				add(t, t.Partitions[j].Partition, beyond)
			}
		}
	}
	for i := range c.msg.Topics {
		t := &c.msg.Topics[i]
		first := before
		before += len(t.Partitions)
		topic, ok := c.lookup(metadata, t)
		if !ok {
			continue
		}
		var ps []image.OffsetPartition
		for j := range t.Partitions {
			p := &t.Partitions[j]
			if c.exists(topic, p.Partition) {
				ps = append(ps, offsetPartition(p))
				c.sources, c.framed = append(c.sources, [3]int{i, j, first + j}), c.framed || mayHaveFrame(p)
				order = append(order, add(t, p.Partition, image.None))
			}
		}
		if len(ps) > 0 {
			c.ev.Topics = append(c.ev.Topics, image.OffsetTopic{Name: topic.Name, ID: topic.ID, Partitions: ps})
		}
	}
	c.places = make([]*kmsg.OffsetCommitResponseTopicPartition, len(order))
	for i, o := range order {
		c.places[i] = &c.resp.Topics[o.topic].Partitions[o.partition]
	}
}

type respKey struct {
	name string
	id   image.TopicID
}

// Answer implements [Request].
func (c *offsetCommit) Answer(res event.Result) kmsg.Response {
	r, _ := res.(*event.CommitResult)
	if r == nil || r.Code == image.None && r.Partitions == nil && r.Refused == nil {
		return &c.resp
	}
	if r.Refused != nil {
		c.addRefusedRanges(r.Refused)
	}
	n := 0
	c.each(func(p *kmsg.OffsetCommitResponseTopicPartition) {
		code := r.Code
		if code == image.None && n < len(r.Partitions) {
			code = r.Partitions[n]
		}
		p.ErrorCode = int16(code)
		n++
	})
	return &c.resp
}

// addRefusedRanges lists the refused ranges for each partition that was committed with a tagged field.
func (c *offsetCommit) addRefusedRanges(refused [][]image.RefusedRange) {
	tagged := make([]bool, 0, len(refused))
	c.eachSource(func(i int, p *kmsg.OffsetCommitRequestTopicPartition) {
		_, ok := c.frame(i, p)
		tagged = append(tagged, ok)
	})
	n := 0
	c.each(func(p *kmsg.OffsetCommitResponseTopicPartition) {
		if n < len(refused) && len(refused[n]) > 0 && (c.allTagged || n < len(tagged) && tagged[n]) {
			p.UnknownTags.Set(krframe.Tag, resultFrame(refused[n]))
		}
		n++
	})
}

// each visits the partitions of the event in its order.
func (c *offsetCommit) each(f func(p *kmsg.OffsetCommitResponseTopicPartition)) {
	if c.places != nil {
		for _, p := range c.places {
			f(p)
		}
		return
	}
	for i := range c.resp.Topics {
		ps := c.resp.Topics[i].Partitions
		for j := range ps {
			f(&ps[j])
		}
	}
}

// Fail implements [Request]: the code is set on every partition, as the response has no top-level error.
func (c *offsetCommit) Fail(code image.Code) kmsg.Response {
	c.resp.Topics = make([]kmsg.OffsetCommitResponseTopic, len(c.msg.Topics))
	for i := range c.msg.Topics {
		t := &c.msg.Topics[i]
		out := &c.resp.Topics[i]
		out.Topic, out.TopicID = t.Topic, t.TopicID
		out.Partitions = make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))
		for j := range t.Partitions {
			out.Partitions[j].Partition = t.Partitions[j].Partition
			out.Partitions[j].ErrorCode = int16(code)
		}
	}
	return &c.resp
}
