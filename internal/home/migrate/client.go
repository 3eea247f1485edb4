package migrate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/kafka/commitsize"
)

// Client reads and writes the groups of one coordinator, Kafka or the daemon, as an admin client does.
type Client struct{ *kgo.Client }

// Commit stores offsets in a group, which must have no members. After an error some of the offsets may be stored.
func (c Client) Commit(ctx context.Context, group string, offsets Offsets) error {
	return c.CommitAs(ctx, group, guardmember.Identity{Generation: -1}, offsets)
}

// CommitAs is like Commit, for a member of the group.
func (c Client) CommitAs(ctx context.Context, group string, member guardmember.Identity, offsets Offsets) error {
	return commitVia(ctx, c, new(commitsize.Limit), group, member, offsets)
}

// commit writes a job's offsets. Commits of different groups must not wait for each other, so they go straight to the coordinator, on as
// many connections as their number needs. Those of one group stay in order: its lock is held until the response to the last part.
func (m *Mirror) commit(ctx context.Context, j *job) error {
	if to, known := m.cfg.Directory.Committer(j.broker); known {
		if err := commitVia(ctx, directCommitter{to}, &m.commitLimit, j.Name, j.sender, j.commit); !unavailable(err) || ctx.Err() != nil {
			return err
		}
	}
	return commitVia(ctx, m.client(), &m.commitLimit, j.Name, j.sender, j.commit) // it finds the coordinator, and reconnects
}

// directCommitter sends commits past the client's routing, which would look up missing topic ids.
type directCommitter struct{ to kmsg.Requestor }

// Request implements kmsg.Requestor.
func (c directCommitter) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	lacksID := func(t kmsg.OffsetCommitRequestTopic) bool { return t.TopicID == [16]byte{} }
	if slices.ContainsFunc(req.(*kmsg.OffsetCommitRequest).Topics, lacksID) {
		req = commitByName{req}
	}
	return c.to.Request(ctx, req)
}

type commitByName struct{ kmsg.Request }

// MaxVersion implements kmsg.Request.
func (commitByName) MaxVersion() int16 { return 9 }

// commitVia sends as many requests as the size of the offsets needs.
func commitVia(ctx context.Context, to kmsg.Requestor, limit *commitsize.Limit, group string, member guardmember.Identity, offsets Offsets) error {
	size := func(p Partition) int { return commitsize.Of(group, p.Topic, offsets[p].Metadata) }
	return commitsize.Commit(limit, offsets.Sorted(), size, func(partitions []Partition) error {
		part := make(Offsets, len(partitions))
		for _, p := range partitions {
			part[p] = offsets[p]
		}
		return commitAtOnce(ctx, to, group, member, part)
	})
}

func commitAtOnce(ctx context.Context, to kmsg.Requestor, group string, member guardmember.Identity, offsets Offsets) error {
	names := make(map[[16]byte]string)
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = group
	req.MemberID, req.Generation = member.MemberID, member.Generation
	for _, t := range offsets.ByTopic() {
		names[t.ID] = t.Name
		topic := kmsg.OffsetCommitRequestTopic{Topic: t.Name, TopicID: t.ID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{
				Partition: p.Partition, Offset: p.Offset, Timestamp: -1, LeaderEpoch: p.LeaderEpoch, Metadata: &p.Metadata,
			})
		}
		req.Topics = append(req.Topics, topic)
	}
	resp, err := req.RequestWith(ctx, to)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if cause := kerr.ErrorForCode(p.ErrorCode); cause != nil {
				err = commitsize.Decisive(err, fmt.Errorf("partition %s-%d: %w", cmp.Or(t.Topic, names[t.TopicID]), p.Partition, cause))
			}
		}
	}
	return err
}

func (c Client) deleteOffsets(ctx context.Context, group string, partitions []Partition) error {
	set := make(kadm.TopicsSet)
	for _, p := range partitions {
		set.Add(p.Topic, p.Number)
	}
	deleted, err := kadm.NewClient(c.Client).DeleteOffsets(ctx, group, set)
	return cmp.Or(err, deleted.Error())
}

func (c Client) deleteGroup(ctx context.Context, group string) error {
	deleted, err := kadm.NewClient(c.Client).DeleteGroups(ctx, group)
	return cmp.Or(err, deleted.Error())
}
