package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/coordinator/guardmember"
)

// Client reads and writes the groups of one coordinator, Kafka or the daemon, as an admin client does.
type Client struct{ *kgo.Client }

// Group is a coordinator's state of a group.
type Group struct {
	Exists     bool
	HasMembers bool
	Offsets    Offsets
	Err        error // if set, only a true HasMembers is reliable; UNSTABLE_OFFSET_COMMIT while a transaction holds offsets
}

var errGroupOmitted = errors.New("the coordinator's response omits the group")

// Read returns an entry for each name. Members are read before offsets, so the offsets of a group without members include the
// commit that its last member made before it left.
func (c Client) Read(ctx context.Context, names ...string) map[string]*Group {
	groups := make(map[string]*Group, len(names))
	for _, name := range names {
		groups[name] = &Group{Err: errGroupOmitted}
	}
	if len(names) == 0 {
		return groups
	}
	c.describe(ctx, names, groups)
	if c.fetch(ctx, names, groups) {
		c.listOthers(ctx, groups)
		c.fetch(ctx, names, groups)
	}
	return groups
}

func (g *Group) setState(state string) {
	g.Exists = state != "Dead"
	g.HasMembers = g.Exists && state != "Empty"
}

func (c Client) describe(ctx context.Context, names []string, groups map[string]*Group) {
	others := false
	for _, shard := range c.RequestSharded(ctx, &kmsg.DescribeGroupsRequest{Groups: names}) {
		if shard.Err != nil {
			for _, name := range shard.Req.(*kmsg.DescribeGroupsRequest).Groups {
				groups[name].Err = shard.Err
			}
			continue
		}
		for _, d := range shard.Resp.(*kmsg.DescribeGroupsResponse).Groups {
			switch g := groups[d.Group]; {
			case g == nil:
			case d.ErrorCode == kerr.GroupIDNotFound.Code:
				g.Err = nil
				others = others || d.ErrorMessage != nil && strings.Contains(*d.ErrorMessage, "not a classic group")
			default:
				if g.Err = kerr.ErrorForCode(d.ErrorCode); g.Err == nil {
					g.setState(d.State)
				}
			}
		}
	}
	if others {
		c.listOthers(ctx, groups)
	}
}

// listOthers finds the state of groups that are not classic (KIP-848, KIP-1071), which DescribeGroups reports as missing.
func (c Client) listOthers(ctx context.Context, groups map[string]*Group) {
	listed, err := kadm.NewClient(c.Client).ListGroups(ctx)
	for name, g := range groups {
		switch l, ok := listed[name]; {
		case g.Exists || g.Err != nil:
		case ok:
			g.setState(l.State)
		default:
			g.Err = err
		}
	}
}

// fetch reads the offsets, and reports whether a group that seemed to be missing has some.
func (c Client) fetch(ctx context.Context, names []string, groups map[string]*Group) (hidden bool) {
	fetched := kadm.NewClient(c.Client).FetchManyOffsets(kadm.RequireStable(ctx), names...)
	for name, g := range groups {
		g.Offsets = make(Offsets)
		f, ok := fetched[name]
		if !ok {
			f.Err = errGroupOmitted
		}
		if !errors.Is(f.Err, kerr.GroupIDNotFound) {
			g.Err = cmp.Or(g.Err, f.Err)
		}
		f.Fetched.Each(func(o kadm.OffsetResponse) {
			switch {
			case o.Err != nil:
				g.Err = cmp.Or(g.Err, o.Err)
			case o.At >= 0 && o.Topic == "":
				g.Err = cmp.Or[error](g.Err, kerr.UnknownTopicID) // the client could not find the id's name
			case o.At >= 0:
				g.Offsets[Partition{o.Topic, o.Partition}] = Offset{o.At, o.LeaderEpoch, o.Metadata, image.TopicID(o.TopicID)}
			}
		})
		hidden = hidden || !g.Exists && len(g.Offsets) > 0
	}
	return hidden
}

// Commit stores offsets in a group, which must have no members. After an error some of the offsets may be stored.
func (c Client) Commit(ctx context.Context, group string, offsets Offsets) error {
	return c.CommitAs(ctx, group, guardmember.Identity{Generation: -1}, offsets)
}

// CommitAs is like Commit, for a member of the group.
func (c Client) CommitAs(ctx context.Context, group string, member guardmember.Identity, offsets Offsets) error {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = group
	req.MemberID, req.Generation = member.MemberID, member.Generation
	for _, t := range offsets.byTopic() {
		topic := kmsg.OffsetCommitRequestTopic{Topic: t.Name, TopicID: t.ID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{
				Partition: p.Partition, Offset: p.Offset, Timestamp: -1, LeaderEpoch: p.LeaderEpoch, Metadata: &p.Metadata,
			})
		}
		req.Topics = append(req.Topics, topic)
	}
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("partition %s-%d: %w", t.Topic, p.Partition, err)
			}
		}
	}
	return nil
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
