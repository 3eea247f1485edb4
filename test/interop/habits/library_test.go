package habits

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A library is a minimal eager consumer of one partition, for habits below the API of franz-go. Like @platformatic/kafka it caches
// Metadata, and crashes at an assigned partition that the cache lacks.
type library struct {
	assignor       string // default: range
	ignoresCommits bool   // it starts each partition at the log end of the moment at which it first saw that partition
	stranger       string // a user without rights on the topic, as who it only joins, with the client id of franz-go
}

const metadataAge = 5 * time.Second

type libraryMember struct {
	library
	*instance
	client     *kgo.Client
	memberID   string
	generation int32
	count      int32 // of partitions, at refreshed
	refreshed  time.Time
	positions  map[int32]int64
}

func (l library) run(m *instance) error {
	options := []kgo.Opt{kgo.SeedBrokers(m.bootstrap), kgo.MaxVersions(kversion.V2_8_0()), testbed.Login(l.stranger)}
	if l.stranger == "" {
		options = append(options, kgo.ClientID("application"), kgo.SoftwareNameAndVersion("minimal", "1"))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	c := &libraryMember{library: l, instance: m, client: client, positions: map[int32]int64{}}
	for m.ctx.Err() == nil {
		err := c.session()
		switch {
		case errors.Is(err, kerr.UnknownMemberID):
			c.memberID = ""
		case errors.Is(err, kerr.RebalanceInProgress), errors.Is(err, kerr.MemberIDRequired), errors.Is(err, kerr.IllegalGeneration), kerr.IsRetriable(err):
		case err != nil:
			return err
		}
	}
	_, err = client.Request(m.T.Context(), &kmsg.LeaveGroupRequest{Group: m.name, Members: []kmsg.LeaveGroupRequestMember{{MemberID: c.memberID}}})
	return err
}

// session takes part in one generation.
func (c *libraryMember) session() error {
	if err := c.refresh(); err != nil {
		return err
	}
	assigned, err := c.join()
	if err != nil {
		return err
	}
	if c.stranger != "" {
		assigned = nil
	}
	if err := c.resume(assigned); err != nil {
		return err
	}
	for ; c.ctx.Err() == nil; lab.Pause(c.ctx, tick) {
		if err := c.refresh(); err != nil {
			return err
		}
		for _, number := range assigned {
			if err := c.poll(number); err != nil {
				return err
			}
		}
		resp, err := (&kmsg.HeartbeatRequest{Group: c.name, Generation: c.generation, MemberID: c.memberID}).RequestWith(c.T.Context(), c.client)
		if err != nil {
			return err
		}
		if resp.ErrorCode != 0 {
			return kerr.ErrorForCode(resp.ErrorCode)
		}
	}
	return nil
}

// join returns the assigned numbers. A leader keeps the partition for itself.
func (c *libraryMember) join() (numbers []int32, err error) {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{c.Topic}}
	joined, err := (&kmsg.JoinGroupRequest{
		Group: c.name, MemberID: c.memberID, SessionTimeoutMillis: 45_000, RebalanceTimeoutMillis: 60_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: cmp.Or(c.assignor, "range"), Metadata: subscription.AppendTo(nil)}},
	}).RequestWith(c.T.Context(), c.client)
	if err != nil {
		return nil, err
	}
	c.memberID = cmp.Or(joined.MemberID, c.memberID)
	c.generation = joined.Generation
	if joined.ErrorCode != 0 {
		return nil, kerr.ErrorForCode(joined.ErrorCode)
	}
	req := kmsg.SyncGroupRequest{Group: c.name, Generation: c.generation, MemberID: c.memberID, ProtocolType: joined.ProtocolType, Protocol: joined.Protocol}
	for _, member := range joined.Members {
		var share kmsg.ConsumerMemberAssignment
		if member.MemberID == c.memberID {
			share.Topics = []kmsg.ConsumerMemberAssignmentTopic{{Topic: c.Topic, Partitions: []int32{0}}}
		}
		req.GroupAssignment = append(req.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: member.MemberID, MemberAssignment: share.AppendTo(nil)})
	}
	synced, err := req.RequestWith(c.T.Context(), c.client)
	if err != nil {
		return nil, err
	}
	if synced.ErrorCode != 0 || len(synced.MemberAssignment) == 0 {
		return nil, kerr.ErrorForCode(synced.ErrorCode)
	}
	var share kmsg.ConsumerMemberAssignment
	err = share.ReadFrom(synced.MemberAssignment)
	for _, topic := range share.Topics {
		numbers = append(numbers, topic.Partitions...)
	}
	return numbers, err
}

func (c *libraryMember) refresh() error {
	if time.Since(c.refreshed) < metadataAge {
		return nil
	}
	metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &c.Topic}}}).RequestWith(c.T.Context(), c.client.Broker(1))
	if err != nil {
		return err
	}
	c.refreshed = time.Now()
	c.count = int32(len(metadata.Topics[0].Partitions))
	if !c.ignoresCommits || len(c.positions) >= int(c.count) {
		return nil
	}
	topic := kmsg.ListOffsetsRequestTopic{Topic: c.Topic}
	for number := int32(len(c.positions)); number < c.count; number++ {
		topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: number, CurrentLeaderEpoch: -1, Timestamp: -1})
	}
	ends, err := (&kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{topic}}).RequestWith(c.T.Context(), c.client.Broker(1))
	if err != nil {
		return err
	}
	for _, p := range ends.Topics[0].Partitions {
		c.positions[p.Partition] = p.Offset
	}
	return nil
}

func (c *libraryMember) resume(numbers []int32) error {
	if c.ignoresCommits || len(numbers) == 0 {
		return nil
	}
	resp, err := (&kmsg.OffsetFetchRequest{Group: c.name, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: c.Topic, Partitions: numbers}}}).RequestWith(c.T.Context(), c.client)
	if err != nil {
		return err
	}
	if resp.ErrorCode != 0 {
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	for _, p := range resp.Topics[0].Partitions {
		if p.ErrorCode != 0 {
			return kerr.ErrorForCode(p.ErrorCode)
		}
		c.positions[p.Partition] = max(p.Offset, 0)
	}
	return nil
}

// poll fetches, processes and commits the next records of one partition.
func (c *libraryMember) poll(number int32) error {
	if number >= c.count {
		return fmt.Errorf("partition %d is assigned, and the cached metadata has %d", number, c.count)
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition = number
	p.FetchOffset = c.positions[number]
	p.PartitionMaxBytes = 1 << 20
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes = 1
	req.MaxWaitMillis = 100
	req.Topics = []kmsg.FetchRequestTopic{{Topic: c.Topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := req.RequestWith(c.T.Context(), c.client.Broker(1))
	if err != nil || len(resp.Topics) == 0 {
		return err
	}
	fetched, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Topic: c.Topic, Partition: number, Offset: p.FetchOffset},
		&resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	if next == p.FetchOffset {
		return fetched.Err
	}
	c.positions[number] = next
	c.process(fetched.Records...)
	committed, err := (&kmsg.OffsetCommitRequest{Group: c.name, Generation: c.generation, MemberID: c.memberID, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: c.Topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: number, Offset: next, LeaderEpoch: -1}}},
	}}).RequestWith(c.T.Context(), c.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(committed.Topics[0].Partitions[0].ErrorCode)
}
