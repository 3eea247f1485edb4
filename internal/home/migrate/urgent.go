package migrate

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/kafka/commitsize"
)

// UrgentClient sends the requests of a hand-over, during which members pause. While a broker is slow they go straight to the coordinator
// that the guard member knows, on connections without a queue.
type UrgentClient struct {
	usual  reading
	pool   *guardmember.Pool
	direct bool
}

// Attach gives the bridge the connections of hand-overs, before the first one.
func (b *Bridge) Attach(pool *guardmember.Pool) { b.pool = pool }

// Urgent returns the client for one step. It uses usual while all brokers are fast. groups have the baselines of its reads.
func (b *Bridge) Urgent(usual Client, groups ...coordinator.Standing) UrgentClient {
	return UrgentClient{b.reading(usual, true, groups...), b.pool, b.pool != nil && b.cfg.Directory.Slow()}
}

// CommitAs is like [Client.CommitAs].
func (c UrgentClient) CommitAs(ctx context.Context, group string, member guardmember.Identity, offsets Offsets) error {
	if !c.direct {
		return c.usual.CommitAs(ctx, group, member, offsets)
	}
	return c.pool.AtCoordinator(ctx, group, func(to kmsg.Requestor) error {
		return commitVia(ctx, directCommitter{to}, new(commitsize.Limit), group, member, offsets)
	})
}

// Positions is like [Client.Positions].
func (c UrgentClient) Positions(ctx context.Context, group string, topics []string) (commits, pins Offsets, err error) {
	return offsetWalk(c.eachOffset).positions(ctx, group, topics)
}

// read is like [Client.Read], but may leave the group's broker unknown.
func (c UrgentClient) read(ctx context.Context, group string) *Group {
	return c.readWith(ctx, group, func(to kmsg.Requestor, names []string, groups map[string]*Group) {
		c.usual.readAt(ctx, inOrder{make(chan struct{}, 1), to}, noBroker, names, groups)
		c.usual.countForeignGuards(names, groups)
	})
}

// readOffsets is read for a caller that needs only Offsets and Err.
func (c UrgentClient) readOffsets(ctx context.Context, group string) *Group {
	return c.readWith(ctx, group, func(to kmsg.Requestor, names []string, groups map[string]*Group) {
		groups[group].Err = nil
		c.usual.setOffsets(ctx, to, pipeline(ctx, to, c.usual.fetchRequest(names))[0], names, groups)
	})
}

func (c UrgentClient) readWith(ctx context.Context, group string, direct func(kmsg.Requestor, []string, map[string]*Group)) *Group {
	names, g := []string{group}, unread()
	if c.direct {
		err := c.pool.AtCoordinator(ctx, group, func(to kmsg.Requestor) error {
			g = unread()
			direct(to, names, map[string]*Group{group: g})
			return g.Err
		})
		if !errors.Is(err, kerr.CoordinatorNotAvailable) { // the usual read knows a Kafka without groups
			g.Err = err
			return g
		}
	}
	return c.usual.read(ctx, names)[group]
}

// inOrder keeps the order of a [pipeline] across connections: it sends a request only after the response to the last.
type inOrder struct {
	turn chan struct{} // capacity 1
	to   kmsg.Requestor
}

// Request implements kmsg.Requestor.
func (o inOrder) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	o.turn <- struct{}{}
	defer func() { <-o.turn }()
	return o.to.Request(ctx, req)
}

// eachOffset is an [offsetWalk].
func (c UrgentClient) eachOffset(ctx context.Context, group string, topics []string, visit func(p Partition, o Offset, code int16) error) error {
	if !c.direct || len(topics) == 0 {
		return c.usual.eachOffset(ctx, group, topics, visit)
	}
	var fetched *kmsg.OffsetFetchResponseGroup
	var ids map[string]image.TopicID
	err := c.pool.AtCoordinator(ctx, group, func(to kmsg.Requestor) (err error) {
		var req kmsg.Request
		if req, ids, err = fetchOfEachPartition(ctx, to, group, topics); err != nil {
			return err
		}
		response := pipeline(ctx, to, req)[0]
		switch fetched = offsetsByGroup(response, group)[group]; {
		case response.err != nil:
			return response.err
		case fetched == nil:
			return errGroupOmitted
		case fetched.ErrorCode == kerr.GroupIDNotFound.Code:
			return nil
		}
		return kerr.ErrorForCode(fetched.ErrorCode)
	})
	if err != nil {
		return err
	}
	for _, t := range fetched.Topics {
		for _, p := range t.Partitions {
			o := Offset{At: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: orEmpty(p.Metadata), TopicID: ids[t.Topic]}
			if err := visit(Partition{t.Topic, p.Partition}, o, p.ErrorCode); err != nil {
				return err
			}
		}
	}
	return nil
}

// fetchOfEachPartition looks up topics. It returns an OffsetFetch that names all their partitions, and their ids.
func fetchOfEachPartition(ctx context.Context, to kmsg.Requestor, group string, topics []string) (kmsg.Request, map[string]image.TopicID, error) {
	var lookup kmsg.MetadataRequest
	for _, name := range topics {
		lookup.Topics = append(lookup.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	metadata, err := lookup.RequestWith(ctx, to)
	if err != nil {
		return nil, nil, err
	}
	ids := make(map[string]image.TopicID)
	req := &kmsg.OffsetFetchRequest{Group: group, RequireStable: true, Groups: []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1}}}
	for _, t := range metadata.Topics {
		if t.ErrorCode == kerr.TopicAuthorizationFailed.Code {
			return nil, nil, kerr.TopicAuthorizationFailed
		}
		if t.ErrorCode != 0 {
			continue
		}
		name, numbers := orEmpty(t.Topic), make([]int32, len(t.Partitions))
		for i, p := range t.Partitions {
			numbers[i] = p.Partition
		}
		ids[name] = t.TopicID
		req.Topics = append(req.Topics, kmsg.OffsetFetchRequestTopic{Topic: name, Partitions: numbers})
		req.Groups[0].Topics = append(req.Groups[0].Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: name, Partitions: numbers})
	}
	return fetchByName{req}, ids, nil
}
