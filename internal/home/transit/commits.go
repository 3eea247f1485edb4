package transit

import (
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Committers is the id under which a gateway reports the commits that it has passed to Kafka. It is no member: a transactional producer
// need not name one.
const Committers = ""

const (
	// maxCommitKeys bounds the partitions of a group that a gateway tells apart, so that they fill less than half of a peer's frame.
	maxCommitKeys = 1 << 14
	// anyPartition is the key of the commits beyond a bound. It counts for all partitions, or they would seem to have bypassed the gateways.
	anyPartition = 0
	commitBytes  = 64 // of an entry in commitTimes
)

// commitKey returns the key of a partition in [Member.Commits]. A commit names its topic either by name or by id, and the other is zero.
func commitKey(topic string, id [16]byte, partition int32) uint32 {
	name := []byte(topic)
	if topic == "" {
		name = id[:]
	}
	return crc32.ChecksumIEEE(name) + uint32(partition)
}

// CommitAge returns the least time since a commit through a gateway may have set a partition's offset; ok is false if none has.
func (m Member) CommitAge(topic string, id [16]byte, partition int32) (age time.Duration, ok bool) {
	for _, key := range []uint32{commitKey(topic, id, partition), commitKey("", id, partition), anyPartition} {
		if noted, found := m.Commits[key]; found && (!ok || noted < age) {
			age, ok = noted, true
		}
	}
	return age, ok
}

type commitTime struct {
	at            time.Time
	transactional bool
}

// commitTimes has the last commit of each commitKey.
type commitTimes map[uint32]commitTime

func (t commitTimes) size() int { return len(t) * commitBytes }

// ages returns [Member.Commits].
func (t commitTimes) ages() map[uint32]time.Duration {
	if t == nil {
		return nil
	}
	ages := make(map[uint32]time.Duration, len(t))
	for key, c := range t {
		if c.transactional {
			ages[key] = 0
		} else {
			ages[key] = time.Since(c.at)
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
	keys := accepted(resp)
	if len(keys) == 0 {
		return
	}
	m.update(memberKey{group, Committers}, func(n *note) {
		if n.commits == nil {
			n.commits = make(commitTimes)
		}
		for _, key := range keys {
			// Half of the memory is left to the members: a hand-over waits for their notes.
			if _, known := n.commits[key]; !known && (len(n.commits) >= maxCommitKeys || m.bytes >= maxNoteBytes/2) {
				key = anyPartition
			}
			before := n.commits.size()
			n.commits[key] = commitTime{n.seenAt, req.Key() == int16(kmsg.TxnOffsetCommit)}
			m.bytes += n.commits.size() - before
		}
	})
}

func accepted(msg kmsg.Response) (keys []uint32) {
	add := func(key uint32, code int16) {
		if code == 0 {
			keys = append(keys, key)
		}
	}
	switch resp := msg.(type) {
	case *kmsg.OffsetCommitResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				add(commitKey(t.Topic, t.TopicID, p.Partition), p.ErrorCode)
			}
		}
	case *kmsg.TxnOffsetCommitResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				add(commitKey(t.Topic, t.TopicID, p.Partition), p.ErrorCode)
			}
		}
	}
	return keys
}

// latest merges two values of [Member.Commits] into a new one.
func latest(a, b map[uint32]time.Duration) (merged map[uint32]time.Duration) {
	if len(a)+len(b) == 0 {
		return nil
	}
	merged = make(map[uint32]time.Duration)
	for _, ages := range []map[uint32]time.Duration{a, b} {
		for i, age := range ages {
			if other, ok := merged[i]; !ok || age < other {
				merged[i] = age
			}
		}
	}
	return merged
}
