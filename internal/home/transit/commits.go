package transit

import (
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Committers is the id under which a gateway reports the commits that it has passed to Kafka. It is no member: a transactional producer
// need not name one.
const Committers = ""

// Bucket returns the key of a partition in [Member.Commits]. A commit names its topic either by name or by id, and the other is zero.
func Bucket(topic string, id [16]byte, partition int32) uint8 {
	name := []byte(topic)
	if topic == "" {
		name = id[:]
	}
	return uint8(crc32.ChecksumIEEE(name)) + uint8(partition)
}

// commitTimes has the last commit of each [Bucket].
type commitTimes [256]struct {
	at            time.Time
	transactional bool
}

const commitTimesBytes = 8 << 10

// ages returns [Member.Commits]. t may be nil.
func (t *commitTimes) ages() map[uint8]time.Duration {
	if t == nil {
		return nil
	}
	ages := make(map[uint8]time.Duration)
	for i, c := range t {
		if c.transactional {
			ages[uint8(i)] = 0
		} else if !c.at.IsZero() {
			ages[uint8(i)] = time.Since(c.at)
		}
	}
	return ages
}

// noteCommit notes the partitions that Kafka has accepted, if the response is that to a commit.
func (m *Members) noteCommit(req kmsg.Request, resp kmsg.Response) {
	var group string
	switch req := req.(type) {
	case *kmsg.OffsetCommitRequest:
		group = req.Group
	case *kmsg.TxnOffsetCommitRequest:
		group = req.Group
	}
	buckets := accepted(resp)
	if len(buckets) == 0 {
		return
	}
	m.update(memberKey{group, Committers}, func(n *note) {
		if n.commits == nil {
			n.commits = new(commitTimes)
		}
		for _, b := range buckets {
			c := &n.commits[b]
			c.at, c.transactional = n.seenAt, req.Key() == int16(kmsg.TxnOffsetCommit)
		}
	})
}

func accepted(msg kmsg.Response) (buckets []uint8) {
	add := func(bucket uint8, code int16) {
		if code == 0 {
			buckets = append(buckets, bucket)
		}
	}
	switch resp := msg.(type) {
	case *kmsg.OffsetCommitResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				add(Bucket(t.Topic, t.TopicID, p.Partition), p.ErrorCode)
			}
		}
	case *kmsg.TxnOffsetCommitResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				add(Bucket(t.Topic, t.TopicID, p.Partition), p.ErrorCode)
			}
		}
	}
	return buckets
}

// latest merges two values of [Member.Commits] into a new one.
func latest(a, b map[uint8]time.Duration) (merged map[uint8]time.Duration) {
	if len(a)+len(b) == 0 {
		return nil
	}
	merged = make(map[uint8]time.Duration)
	for _, ages := range []map[uint8]time.Duration{a, b} {
		for i, age := range ages {
			if other, ok := merged[i]; !ok || age < other {
				merged[i] = age
			}
		}
	}
	return merged
}
