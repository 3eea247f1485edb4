package wire

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire/krframe"
)

// FineCommit is the usual OffsetCommit request of a range member, with its partitions still encoded: they are read once, straight
// into the record of the commit. Only [DecodeFine] returns one.
type FineCommit struct {
	kmsg.OffsetCommitRequest // its topics have no partitions
	body                     []byte
	partitions               []krframe.FinePartitions

	// Memory for a request of one topic.
	oneTopic      [1]kmsg.OffsetCommitRequestTopic
	onePartitions [1]krframe.FinePartitions
}

// Fine returns the request without its partitions, and the partitions of each of its topics. Neither may be changed: call Next on a copy.
func (c *FineCommit) Fine() (*kmsg.OffsetCommitRequest, []krframe.FinePartitions) {
	return &c.OffsetCommitRequest, c.partitions
}

// General returns the request as [Decode] does: an [*OffsetCommit].
func (c *FineCommit) General() kmsg.Request {
	msg, err := decodeCommit(c.Version, c.body, false)
	if err != nil {
		panic("wire: cannot decode a fine commit: " + err.Error()) // skimCommit takes nothing that decodeCommit refuses
	}
	return msg
}

// AppendTo implements kmsg.Request, with the partitions.
func (c *FineCommit) AppendTo(dst []byte) []byte { return append(dst, c.body...) }

// skimCommit reads the rest of a request after the number of topics. It returns nil if the request is not a [FineCommit], and
// allocates nothing if the first topic shows that.
func skimCommit(head *kmsg.OffsetCommitRequest, topics int, b kbin.Reader, body []byte) *FineCommit {
	var c *FineCommit
	for range topics {
		var t kmsg.OffsetCommitRequestTopic
		readCommitTopic(&b, head.Version, &t)
		n, err := commitCount(&b, minCommitPartition)
		if err != nil {
			return nil
		}
		partitions, rest, ok := krframe.SkimPartitions(b.Src, n)
		if !ok || len(rest) == 0 || rest[0] != 0 { // the topic's tagged fields
			return nil
		}
		b.Src = rest[1:]
		if c == nil {
			c = &FineCommit{OffsetCommitRequest: *head, body: body}
			c.Topics, c.partitions = c.oneTopic[:0], c.onePartitions[:0]
		}
		c.Topics, c.partitions = append(c.Topics, t), append(c.partitions, partitions)
	}
	if len(b.Src) != 1 || b.Src[0] != 0 { // the request's tagged fields
		return nil
	}
	return c
}
