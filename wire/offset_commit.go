package wire

import (
	"math"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire/krframe"
)

// OffsetCommit is an OffsetCommit request with frames of key ranges in its partitions (wire/krframe/PROTOCOL.md). kmsg would keep them
// in a map for each partition, which costs more than the rest of the commit's processing.
type OffsetCommit struct {
	kmsg.OffsetCommitRequest
	body   []byte
	frames []span // by partition, topics one after another; those after the last one that has a frame are left out
}

// span is a part of a request's body; the zero span is none. It has a third of a slice's size and no pointer for the collector to
// scan.
type span struct{ from, to int32 }

// Commit returns the request without its frames.
func (c *OffsetCommit) Commit() *kmsg.OffsetCommitRequest { return &c.OffsetCommitRequest }

// Frame returns the frame of a partition, counted from 0 on over all topics; nil: it has none. It aliases the request.
func (c *OffsetCommit) Frame(i int) []byte {
	if i >= len(c.frames) || c.frames[i].to == 0 {
		return nil
	}
	s := c.frames[i]
	return c.body[s.from:s.to:s.to]
}

// oneFrame begins the tagged fields of nearly all partitions that have one: it is the only one, and shorter than 128 bytes.
const oneFrame = "\x01\x90\x4e"

// commitFlexible is the first version of OffsetCommit that has tagged fields.
const commitFlexible = 8

// Sizes of the smallest topic and partition, tagged fields included. A count that needs more bytes than remain is rejected.
const (
	minCommitTopic     = 1 + 1 + 1
	minCommitPartition = 4 + 8 + 4 + 1 + 1
)

// decodeCommit decodes an OffsetCommit of a flexible version exactly as kmsg and checkNulls do, except that of the tagged fields it
// keeps only the frames. Without a frame the result is a plain kmsg request. It aliases body. With fine it returns a [FineCommit]
// where it can.
func decodeCommit(version int16, body []byte, fine bool) (kmsg.Request, error) {
	b := kbin.Reader{Src: body}
	head := kmsg.NewOffsetCommitRequest()
	head.Version = version
	head.Group = b.UnsafeCompactString()
	if len(head.Group) > math.MaxInt16 {
		return nil, errFieldTooLong
	}
	head.Generation = b.Int32()
	head.MemberID = b.UnsafeCompactString()
	head.InstanceID = b.UnsafeCompactNullableString()
	n, err := commitCount(&b, minCommitTopic)
	if err != nil {
		return nil, err
	}
	if fine {
		if c := skimCommit(&head, n, b, body); c != nil {
			return c, nil
		}
	}
	c := &OffsetCommit{OffsetCommitRequest: head, body: body}
	c.Topics = make([]kmsg.OffsetCommitRequestTopic, n)
	partitions := 0
	for i := range c.Topics {
		t := &c.Topics[i]
		readCommitTopic(&b, version, t)
		if err := c.readPartitions(&b, t, partitions); err != nil {
			return nil, err
		}
		partitions += len(t.Partitions)
		c.readTags(&b)
	}
	c.readTags(&b)
	if !b.Ok() {
		return nil, kbin.ErrNotEnoughData
	}
	if c.frames == nil {
		return &c.OffsetCommitRequest, nil
	}
	return c, nil
}

// readCommitTopic reads a topic's name or id.
func readCommitTopic(b *kbin.Reader, version int16, t *kmsg.OffsetCommitRequestTopic) {
	if version >= 10 {
		t.TopicID = b.Uuid()
	} else {
		t.Topic = b.UnsafeCompactString()
	}
}

// readPartitions reads the partitions of one topic; before is how many the topics before it have.
func (c *OffsetCommit) readPartitions(b *kbin.Reader, t *kmsg.OffsetCommitRequestTopic, before int) error {
	n, err := commitCount(b, minCommitPartition)
	if err != nil {
		return err
	}
	t.Partitions = make([]kmsg.OffsetCommitRequestTopicPartition, n)
	var texts []string // one allocation: if one partition has metadata, even empty, most have
	for i := range t.Partitions {
		p := &t.Partitions[i]
		p.Partition = b.Int32()
		p.Offset = b.Int64()
		p.LeaderEpoch = b.Int32()
		if size := int(b.Uvarint()) - 1; size >= 0 {
			if texts == nil {
				texts = make([]string, n)
			}
			texts[i] = kbin.UnsafeString(b.Span(size))
			p.Metadata = &texts[i]
		}
		if frame := c.readTags(b); frame.to != 0 {
			if c.frames == nil {
				c.frames = make([]span, 0, before+n)
			}
			for len(c.frames) < before+i {
				c.frames = append(c.frames, span{})
			}
			c.frames = append(c.frames, frame)
		}
	}
	return nil
}

// commitCount reads how many elements of at least size bytes follow.
func commitCount(b *kbin.Reader, size int64) (int, error) {
	n := int64(int32(b.Uvarint())) - 1
	switch {
	case !b.Ok() || n*size > int64(len(b.Src)):
		return 0, kbin.ErrNotEnoughData
	case n < 0:
		return 0, errNull
	}
	return int(n), nil
}

// readTags reads tagged fields and returns the one that holds a frame, if any. If there are two, the last is used.
func (c *OffsetCommit) readTags(b *kbin.Reader) (frame span) {
	justRead := func(size int) span {
		end := len(c.body) - len(b.Src)
		return span{int32(end - size), int32(end)}
	}
	if src := b.Src; len(src) > 0 && src[0] == 0 {
		b.Src = src[1:]
		return span{}
	} else if len(src) > 4 && string(src[:3]) == oneFrame && src[3] < 0x80 && int(src[3]) <= len(src)-4 {
		b.Src = src[4+int(src[3]):]
		return justRead(int(src[3]))
	}
	for n := b.Uvarint(); n > 0 && b.Ok(); n-- {
		tag, size := b.Uvarint(), b.Uvarint()
		if value := b.Span(int(size)); tag == krframe.Tag {
			frame = justRead(len(value))
		}
	}
	return frame
}
