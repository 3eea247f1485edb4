package acl

import "github.com/twmb/franz-go/pkg/kmsg"

// Operation is an ACL operation, with Kafka's own numbers; 0 is none.
type Operation int8

// The operations that matter here. Read, Write and Delete each include Describe.
const (
	Read     = Operation(kmsg.ACLOperationRead)
	Write    = Operation(kmsg.ACLOperationWrite)
	Delete   = Operation(kmsg.ACLOperationDelete)
	Describe = Operation(kmsg.ACLOperationDescribe)
)

// String returns Kafka's name of the operation.
func (o Operation) String() string { return kmsg.ACLOperation(o).String() }

// Kind is a kind of resource.
type Kind uint8

// The kinds of resources. There is one cluster, whose name is empty here.
const (
	Group Kind = iota
	Topic
	Cluster
	Transaction
)

// String returns the kind as a word.
func (k Kind) String() string { return [...]string{"group", "topic", "cluster", "transactional id"}[k] }

// Rule lists the permissions that one API needs.
type Rule struct {
	Transaction Operation // on the transactional id
	Group       Operation // on each group that is named, or listed
	Topic       Operation // on each topic that is named, or listed
	// All permits listing every group, regardless of the groups' own ACLs.
	All Operation // on the cluster
	// Retry is the retriable error code for a request whose verdict is unknown.
	Retry int16
}

const (
	codeLoading           = int16(14) // COORDINATOR_LOAD_IN_PROGRESS
	codeNotAvailable      = int16(15) // COORDINATOR_NOT_AVAILABLE
	codeNotCoordinator    = int16(16) // NOT_COORDINATOR: some clients know no other reason to look for the coordinator again
	codeTopicDenied       = int16(29)
	codeGroupDenied       = int16(30)
	codeTransactionDenied = int16(53)
	codeUnknownTopic      = int16(3)
	codeUnknownTopicID    = int16(100)
)

// Table has a row for each API that the daemon serves itself. The permissions are checked from left to right.
var Table = map[int16]Rule{
	int16(kmsg.OffsetCommit):    {Group: Read, Topic: Read, Retry: codeNotCoordinator},
	int16(kmsg.OffsetFetch):     {Group: Describe, Topic: Describe, Retry: codeNotCoordinator},
	int16(kmsg.FindCoordinator): {Group: Describe, Retry: codeNotAvailable},
	int16(kmsg.JoinGroup):       {Group: Read, Retry: codeNotCoordinator},
	int16(kmsg.Heartbeat):       {Group: Read, Retry: codeNotCoordinator},
	int16(kmsg.LeaveGroup):      {Group: Read, Retry: codeNotCoordinator},
	int16(kmsg.SyncGroup):       {Group: Read, Retry: codeNotCoordinator},
	int16(kmsg.DescribeGroups):  {Group: Describe, Retry: codeNotCoordinator},
	int16(kmsg.ListGroups):      {Group: Describe, All: Describe, Retry: codeLoading},
	int16(kmsg.TxnOffsetCommit): {Transaction: Write, Group: Read, Topic: Read, Retry: codeNotCoordinator},
	int16(kmsg.DeleteGroups):    {Group: Delete, Retry: codeNotCoordinator},
	int16(kmsg.OffsetDelete):    {Group: Delete, Topic: Read, Retry: codeNotCoordinator},

	int16(kmsg.ConsumerGroupHeartbeat): {Group: Read, Topic: Describe, Retry: codeNotCoordinator},
	int16(kmsg.ConsumerGroupDescribe):  {Group: Describe, Topic: Describe, Retry: codeNotCoordinator},
	int16(kmsg.StreamsGroupHeartbeat):  {Group: Read, Topic: Describe, Retry: codeNotCoordinator},
	int16(kmsg.StreamsGroupDescribe):   {Group: Describe, Topic: Describe, Retry: codeNotCoordinator},

	int16(kmsg.StreamsGroupTopologyDescriptionUpdate): {Group: Read, Retry: codeNotCoordinator},
}
