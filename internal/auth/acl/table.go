package acl

import "github.com/twmb/franz-go/pkg/kmsg"

// Operation is what somebody may do to a resource, with Kafka's own numbers; 0 is none.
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

// Rule is what one API takes.
type Rule struct {
	Transaction Operation // on the transactional id
	Group       Operation // on each group that is named, or listed
	Topic       Operation // on each topic that is named, or listed
	// All lists every group, whatever the rights to it.
	All Operation // on the cluster
	// Away is the answer while nobody can say whether the client has the right: an error after which clients try again.
	Away int16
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

// Table has a row for each API that the daemon answers itself. The rights are asked for from left to right.
var Table = map[int16]Rule{
	int16(kmsg.OffsetCommit):    {Group: Read, Topic: Read, Away: codeNotCoordinator},
	int16(kmsg.OffsetFetch):     {Group: Describe, Topic: Describe, Away: codeNotCoordinator},
	int16(kmsg.FindCoordinator): {Group: Describe, Away: codeNotAvailable},
	int16(kmsg.JoinGroup):       {Group: Read, Away: codeNotCoordinator},
	int16(kmsg.Heartbeat):       {Group: Read, Away: codeNotCoordinator},
	int16(kmsg.LeaveGroup):      {Group: Read, Away: codeNotCoordinator},
	int16(kmsg.SyncGroup):       {Group: Read, Away: codeNotCoordinator},
	int16(kmsg.DescribeGroups):  {Group: Describe, Away: codeNotCoordinator},
	int16(kmsg.ListGroups):      {Group: Describe, All: Describe, Away: codeLoading},
	int16(kmsg.TxnOffsetCommit): {Transaction: Write, Group: Read, Topic: Read, Away: codeNotCoordinator},
	int16(kmsg.DeleteGroups):    {Group: Delete, Away: codeNotCoordinator},
	int16(kmsg.OffsetDelete):    {Group: Delete, Topic: Read, Away: codeNotCoordinator},

	int16(kmsg.ConsumerGroupHeartbeat): {Group: Read, Topic: Describe, Away: codeNotCoordinator},
	int16(kmsg.ConsumerGroupDescribe):  {Group: Describe, Topic: Describe, Away: codeNotCoordinator},
}
