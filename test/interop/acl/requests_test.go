package acl

import "github.com/twmb/franz-go/pkg/kmsg"

// What every question is about. own and other are groups with offsets of orders and payments; each user's permission is to own.
const (
	own      = "g-own"
	other    = "g-other"
	missing  = "g-missing"
	orders   = "t-orders"
	payments = "t-payments"
	ghost    = "t-ghost" // no topic has this name
)

// topics are the existing topics, with their ids at the target.
type topics map[string][16]byte

// question is a request of the table.
type question struct {
	name string
	make func(t topics) kmsg.Request
	all  bool // it asks for all topics
}

// unknownID is the id of no topic.
var unknownID = [16]byte{1, 2, 3}

func commit(version int16, group string, names ...string) func(topics) kmsg.Request {
	return func(ids topics) kmsg.Request {
		r := kmsg.NewPtrOffsetCommitRequest()
		r.Version, r.Group, r.Generation = version, group, -1
		for _, name := range names {
			t := kmsg.NewOffsetCommitRequestTopic()
			t.Topic, t.TopicID = name, unknownID
			if id, ok := ids[name]; ok {
				t.TopicID = id
			}
			for p := range int32(2) { // the second does not exist
				if p == 1 && version == 8 {
					break // a commit without a fault
				}
				partition := kmsg.NewOffsetCommitRequestTopicPartition()
				partition.Partition, partition.Offset = p, 7
				t.Partitions = append(t.Partitions, partition)
			}
			r.Topics = append(r.Topics, t)
		}
		return r
	}
}

func fetch(version int16, group string, names ...string) func(topics) kmsg.Request {
	return func(topics) kmsg.Request {
		r := kmsg.NewPtrOffsetFetchRequest()
		r.Version, r.Group = version, group
		for _, name := range names {
			t := kmsg.NewOffsetFetchRequestTopic()
			t.Topic, t.Partitions = name, []int32{0, 1}
			r.Topics = append(r.Topics, t)
		}
		return r
	}
}

// fetchMany asks for the same topics of several groups; no names: for all topics.
func fetchMany(version int16, groups []string, names ...string) func(topics) kmsg.Request {
	return func(ids topics) kmsg.Request {
		r := kmsg.NewPtrOffsetFetchRequest()
		r.Version = version
		for _, group := range groups {
			g := kmsg.NewOffsetFetchRequestGroup()
			g.Group = group
			for _, name := range names {
				t := kmsg.NewOffsetFetchRequestGroupTopic()
				t.Topic, t.TopicID, t.Partitions = name, unknownID, []int32{0, 1}
				if id, ok := ids[name]; ok {
					t.TopicID = id
				}
				g.Topics = append(g.Topics, t)
			}
			r.Groups = append(r.Groups, g)
		}
		return r
	}
}

func deleteOffsets(group string, names ...string) func(topics) kmsg.Request {
	return func(topics) kmsg.Request {
		r := kmsg.NewPtrOffsetDeleteRequest()
		r.Group = group
		for _, name := range names {
			t := kmsg.NewOffsetDeleteRequestTopic()
			t.Topic = name
			for p := range int32(2) {
				partition := kmsg.NewOffsetDeleteRequestTopicPartition()
				partition.Partition = p
				t.Partitions = append(t.Partitions, partition)
			}
			r.Topics = append(r.Topics, t)
		}
		return r
	}
}

func find(version int16, groups ...string) func(topics) kmsg.Request {
	return func(topics) kmsg.Request {
		r := kmsg.NewPtrFindCoordinatorRequest()
		r.Version, r.CoordinatorKey, r.CoordinatorKeys = version, groups[0], groups
		return r
	}
}

func join(version int16, group string, session int32) func(topics) kmsg.Request {
	return func(topics) kmsg.Request {
		r := kmsg.NewPtrJoinGroupRequest()
		r.Version, r.Group, r.SessionTimeoutMillis, r.RebalanceTimeoutMillis, r.ProtocolType = version, group, session, session, "consumer"
		protocol := kmsg.NewJoinGroupRequestProtocol()
		protocol.Name, protocol.Metadata = "range", []byte{0, 0, 0, 0, 0, 0, 0, 0, 0, 0}
		r.Protocols = append(r.Protocols, protocol)
		return r
	}
}

func syncGroup(version int16, typed bool) func(topics) kmsg.Request {
	return func(topics) kmsg.Request {
		r := kmsg.NewPtrSyncGroupRequest()
		r.Version, r.Group, r.Generation, r.MemberID = version, own, 1, "stranger"
		if typed {
			kind, name := "consumer", "range"
			r.ProtocolType, r.Protocol = &kind, &name
		}
		return r
	}
}

func heartbeat(version int16, group string) func(topics) kmsg.Request {
	return func(topics) kmsg.Request {
		r := kmsg.NewPtrHeartbeatRequest()
		r.Version, r.Group, r.MemberID = version, group, "stranger"
		return r
	}
}

func leave(version int16, group string) func(topics) kmsg.Request {
	return func(topics) kmsg.Request {
		r := kmsg.NewPtrLeaveGroupRequest()
		r.Version, r.Group, r.MemberID = version, group, "stranger"
		member := kmsg.NewLeaveGroupRequestMember()
		member.MemberID = "stranger"
		r.Members = append(r.Members, member)
		return r
	}
}

func describe(version int16, operations bool, groups ...string) func(topics) kmsg.Request {
	return func(topics) kmsg.Request {
		r := kmsg.NewPtrDescribeGroupsRequest()
		r.Version, r.Groups, r.IncludeAuthorizedOperations = version, groups, operations
		return r
	}
}

func list(version int16) func(topics) kmsg.Request {
	return func(topics) kmsg.Request {
		r := kmsg.NewPtrListGroupsRequest()
		r.Version = version
		return r
	}
}

func deleteGroups(version int16, groups ...string) func(topics) kmsg.Request {
	return func(topics) kmsg.Request {
		r := kmsg.NewPtrDeleteGroupsRequest()
		r.Version, r.Groups = version, groups
		return r
	}
}

// questions are the requests of the table. Each API that the daemon answers is among them, in each layout of its answer.
var questions = []question{
	{"FindCoordinator v3", find(3, own), false},
	{"FindCoordinator v0", find(0, own), false},
	{"FindCoordinator v4, three groups", find(4, own, other, ""), false},
	{"JoinGroup v3", join(3, own, 30_000), false},
	{"JoinGroup v9, a session too short", join(9, own, 1), false},
	{"JoinGroup v9, no name", join(9, "", 30_000), false},
	{"SyncGroup v3", syncGroup(3, false), false},
	{"SyncGroup v5", syncGroup(5, true), false},
	{"SyncGroup v5 without a protocol", syncGroup(5, false), false},
	{"Heartbeat v4", heartbeat(4, own), false},
	{"Heartbeat v0, another's group", heartbeat(0, other), false},
	{"Heartbeat v4, no name", heartbeat(4, ""), false},
	{"ConsumerGroupHeartbeat v0", consumerBeat(0, own), false},
	{"ConsumerGroupHeartbeat v1, a topic", consumerBeat(1, own, orders), false},
	{"ConsumerGroupHeartbeat v1, topics", consumerBeat(1, own, orders, ghost, payments), false},
	{"ConsumerGroupHeartbeat v1, another's group", consumerBeat(1, other, payments), false},
	{"ConsumerGroupDescribe v1", consumerDescribe(own, missing, other), false},
	{"StreamsGroupHeartbeat v0", streamsBeat(0, own), false},
	{"StreamsGroupHeartbeat v1, a topic", streamsBeat(1, own, orders), false},
	{"StreamsGroupHeartbeat v1, topics", streamsBeat(1, own, orders, ghost, payments), false},
	{"StreamsGroupHeartbeat v1, a topic of Kafka's", streamsBeat(1, own, payments, "__consumer_offsets"), false},
	{"StreamsGroupHeartbeat v1, another's group", streamsBeat(1, other, payments), false},
	{"StreamsGroupDescribe v1", streamsDescribe(own, missing, other), false},
	{"LeaveGroup v1", leave(1, own), false},
	{"LeaveGroup v5", leave(5, own), false},
	{"OffsetCommit v2", commit(2, own, orders), false},
	{"OffsetCommit v9", commit(9, own, ghost, orders, payments), false},
	{"OffsetCommit v9, a topic refused last", commit(9, own, orders, ghost, payments), false},
	{"OffsetCommit v8, partitions that exist", commit(8, own, orders, payments), false},
	{"OffsetCommit v10", commit(10, own, payments, orders, ghost), false},
	{"OffsetCommit v9, another's group", commit(9, other, orders), false},
	{"TxnOffsetCommit v0, another's group", txnCommit(0, other, ghost), false},
	{"TxnOffsetCommit v4", txnCommit(4, own, orders, ghost, payments), false},
	{"TxnOffsetCommit v6", txnCommit(6, own, payments, orders, ghost), false},
	{"OffsetFetch v1", fetch(1, own, orders, payments, ghost), false},
	{"OffsetFetch v5", fetch(5, own, payments, orders, ghost), false},
	{"OffsetFetch v7, all topics", fetch(7, own), true},
	{"OffsetFetch v9, groups", fetchMany(9, []string{other, own, missing}, payments, orders, ghost), false},
	{"OffsetFetch v10, groups", fetchMany(10, []string{own, other}, payments, ghost, orders), false},
	{"OffsetFetch v8, groups, all topics", fetchMany(8, []string{own, other}), true},
	{"OffsetFetch v10, groups, all topics", fetchMany(10, []string{other, own}), true},
	{"OffsetDelete", deleteOffsets(own, ghost, payments, orders), false},
	{"OffsetDelete, a group that is not there", deleteOffsets(missing, orders, payments), false},
	{"OffsetDelete, another's group", deleteOffsets(other, orders), false},
	{"DescribeGroups v0", describe(0, false, other, own, missing), false},
	{"DescribeGroups v5 with operations", describe(5, true, own, other), false},
	{"DescribeGroups v6", describe(6, false, other, missing, own), false},
	{"ListGroups v0", list(0), false},
	{"ListGroups v5", list(5), false},
	{"DeleteGroups v2", deleteGroups(2, missing, other, own), false},
	{"DeleteGroups v0", deleteGroups(0, own), false},
}
