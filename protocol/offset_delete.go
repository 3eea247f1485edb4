package protocol

// OffsetDelete, key 47 (KIP-496).
//
//	v0  the only one; never flexible; the error comes before the throttle time

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

type offsetDelete struct {
	msg    *kmsg.OffsetDeleteRequest
	ev     event.DeleteOffsets
	failed image.Code // set when a required metadata lookup in Kafka failed
	resp   kmsg.OffsetDeleteResponse
	order  []struct{ topic, partition int } // where the event's partitions stand in the response
}

func newOffsetDelete(msg *kmsg.OffsetDeleteRequest) *offsetDelete {
	d := &offsetDelete{msg: msg, ev: event.DeleteOffsets{Group: strings.Clone(msg.Group)}}
	d.resp.Version = msg.Version
	return d
}

// Question implements [Questioner].
func (d *offsetDelete) Question(q *Question, _ func(group string) bool) {
	q.Purpose = ToDelete
	for _, t := range d.msg.Topics {
		if len(t.Partitions) == 0 {
			continue
		}
		ref := partitionsOf(t.Topic, noTopicID)
		for _, p := range t.Partitions {
			ref.include(p.Partition)
		}
		q.Topics = append(q.Topics, ref)
	}
}

// Accept implements [Questioner]. The refused partitions come first, as in OffsetCommit.
func (d *offsetDelete) Accept(a Answer) {
	at := make(map[string]int, len(d.msg.Topics))
	add := func(name string, partition int32, code image.Code) (topic, index int) {
		n, ok := at[name]
		if !ok {
			n = len(d.resp.Topics)
			at[name] = n
			d.resp.Topics = append(d.resp.Topics, kmsg.OffsetDeleteResponseTopic{Topic: strings.Clone(name)})
		}
		out := &d.resp.Topics[n]
		out.Partitions = append(out.Partitions, kmsg.OffsetDeleteResponseTopicPartition{Partition: partition, ErrorCode: int16(code)})
		return n, len(out.Partitions) - 1
	}
	for _, t := range d.msg.Topics {
		topic, ok := a.Topics.ByName(t.Topic)
		for _, p := range t.Partitions {
			if !ok || !within(p.Partition, topic.Partitions) {
				d.failed = a.Absent
				add(t.Topic, p.Partition, image.UnknownTopicOrPartition)
			}
		}
	}
	for _, t := range d.msg.Topics {
		topic, ok := a.Topics.ByName(t.Topic)
		if !ok {
			continue
		}
		set := image.PartitionSet{Topic: topic.Name}
		for _, p := range t.Partitions {
			if within(p.Partition, topic.Partitions) {
				n, i := add(t.Topic, p.Partition, image.None)
				d.order = append(d.order, struct{ topic, partition int }{n, i})
				set.Partitions = append(set.Partitions, p.Partition)
			}
		}
		if len(set.Partitions) > 0 {
			d.ev.Topics = append(d.ev.Topics, set)
		}
	}
}

// Event implements [Request]. Unlike OffsetCommit the group is asked even when no partition exists.
func (d *offsetDelete) Event(id event.ReqID) event.Event {
	if d.failed != image.None {
		return nil
	}
	d.ev.Req = id
	return d.ev
}

// Answer implements [Request]. A top-level error discards the rest.
func (d *offsetDelete) Answer(res event.Result) kmsg.Response {
	if d.failed != image.None {
		return d.Fail(d.failed)
	}
	r := res.(event.DeleteOffsetsResult)
	if r.Code != image.None {
		return d.Fail(r.Code)
	}
	for i, o := range d.order {
		if i < len(r.Partitions) {
			d.resp.Topics[o.topic].Partitions[o.partition].ErrorCode = int16(r.Partitions[i])
		}
	}
	return &d.resp
}

// Fail implements [Request].
func (d *offsetDelete) Fail(code image.Code) kmsg.Response {
	d.resp.ErrorCode = int16(code)
	d.resp.Topics = nil
	return &d.resp
}
