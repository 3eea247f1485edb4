package httpapi

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// Cluster is the response to GET /v1/cluster.
type Cluster struct {
	NodeID   uint64 `json:"node_id"`
	LeaderID uint64 `json:"leader_id"` // 0: none known
	Term     uint64 `json:"term"`
	Nodes    []Node `json:"nodes"`
	// Standalone is set for a daemon without --cluster and --join. It does not listen at its Raft address.
	Standalone bool     `json:"standalone,omitempty"`
	Quorum     *Quorum  `json:"quorum,omitempty"` // only with the parameter probe=true, and once the log is open
	Commands   Commands `json:"commands,omitzero"`
}

// Commands says how the commands of coordinatord reach the daemon that responds.
type Commands struct {
	Flags string `json:"flags"` // for a shell; the files are those on the daemon's machine
	// NeedLogin means that commands which use the client port also need the operator's own settings for TLS or SASL.
	NeedLogin bool `json:"need_login,omitempty"`
}

// Kafka is the response to GET /v1/kafka: the node's cached state of the Kafka cluster.
type Kafka struct {
	ClusterID string  `json:"cluster_id"` // "": not known yet
	Reachable bool    `json:"reachable"`  // whether the latest metadata refresh succeeded
	Brokers   []int32 `json:"brokers"`    // ids of the advertised brokers, ascending
	Error     string  `json:"error,omitempty"`
	// Problem says which brokers clients cannot reach although Kafka responds, and how to fix that.
	Problem string `json:"problem,omitempty"`
}

// Node is one daemon of the cluster.
type Node struct {
	ID        uint64 `json:"id"`
	Raft      string `json:"raft"`      // host:port
	Bootstrap string `json:"bootstrap"` // host:port
	Voter     bool   `json:"voter"`
	// Down means that it does not respond to the leader or, with probe=true, to this daemon.
	Down bool `json:"down,omitempty"`
	// Voteless marks a voter that withholds its vote, because it has lost its data directory. It is known only with probe=true.
	Voteless bool `json:"voteless,omitempty"`
	// In a cluster: the brokers for which this daemon is advertised, and whether it is about to stop.
	Brokers  []int32 `json:"brokers,omitempty"`
	Draining bool    `json:"draining,omitempty"`
	// Data and Rack are its --role data and its --rack.
	Data bool   `json:"data,omitempty"`
	Rack string `json:"rack,omitempty"`
	// Refused says why the responding daemon has lately refused this one, which runs too old a release.
	Refused string `json:"refused,omitempty"`
}

// Views is the response to GET /v1/views, by name.
type Views struct {
	Views []View `json:"views"`
}

// View is a topic that is shown with more partitions than it has.
type View struct {
	View       string `json:"view"`
	ID         string `json:"id"` // as Kafka writes the ids of topics
	Topic      string `json:"topic"`
	Factor     int32  `json:"factor"`
	Partitions int32  `json:"partitions"` // the view's partition count
	Serves     bool   `json:"serves"`
	Problem    string `json:"problem,omitempty"` // why it does not serve, and how to fix that

	TopicPartitions int32    `json:"topic_partitions"` // that it shows
	Layout          string   `json:"layout"`           // such as "3x8,5x8": the topic's partitions and the factor at first, and at each growth
	Grown           bool     `json:"grown"`
	Listed          bool     `json:"listed"`             // in every client's list of topics
	Warnings        []string `json:"warnings,omitempty"` // set only for a view that is serving

	RefusedBatches []RefusedBatch `json:"refused_batches,omitempty"`
}

// RefusedBatch is a record batch that cannot be split. The consumers of all virtual partitions of its partition stop there.
type RefusedBatch struct {
	Partition int32  `json:"partition"` // the real topic's partition
	Offset    int64  `json:"offset"`    // the batch's base offset
	Reason    string `json:"reason"`
}

// Groups is the response to GET /v1/groups, by name.
type Groups struct {
	Groups []GroupSummary `json:"groups"`
	Page   *GroupsPage    `json:"page,omitempty"` // absent: the request had no parameters
}

// GroupsPage is the place of a page among all groups.
type GroupsPage struct {
	Offset   int            `json:"offset"`             // matching groups before the page
	Matching int            `json:"matching"`           // groups that pass the filters
	Total    int            `json:"total"`              // all groups
	States   map[string]int `json:"states"`             // all groups, by state
	Next     string         `json:"next,omitempty"`     // cursor; absent on the last page
	Previous string         `json:"previous,omitempty"` // cursor; absent on the first page
}

// GroupSummary is one group of the list.
type GroupSummary struct {
	Group        string `json:"group"`
	State        string `json:"state"` // Kafka's word: Empty, PreparingRebalance, CompletingRebalance, Assigning, Reconciling, NotReady, Stable
	Type         string `json:"type"`  // Kafka's word: classic, consumer or streams
	ProtocolType string `json:"protocol_type"`
	Shared       bool   `json:"shared,omitempty"` // it is a range group
	RecordLag           // at the last measurement of all groups; absent if the home is Kafka
	GroupHome
	Scaling *Scaling          `json:"scaling,omitempty"`
	Pause   *laneconfig.Pause `json:"pause,omitempty"` // absent: it is not paused
}

// Group is the response to GET /v1/groups/{group}.
type Group struct {
	Group        string   `json:"group"`
	ShellName    string   `json:"shell_name,omitempty"` // the name in quotes for a shell; absent: it needs none
	State        string   `json:"state"`
	ProtocolType string   `json:"protocol_type"`
	Protocol     string   `json:"protocol"` // the assignor that the members agreed on
	Generation   int32    `json:"generation"`
	Leader       string   `json:"leader"`  // a member id
	Members      []Member `json:"members"` // in the order in which they joined
	Offsets      []Offset `json:"offsets"` // by topic and partition
	// Uncommitted are the other partitions of the topics that the group has offsets or assignments of, in the same order.
	Uncommitted []Uncommitted `json:"uncommitted,omitempty"`
	Views       []string      `json:"views,omitempty"` // among those topics
	// Lag is the sum over the partitions of both lists whose lag is known; LagPartial says that some are not.
	Lag        int64 `json:"lag"`
	LagPartial bool  `json:"lag_partial"`

	RecordLag
	LagTopics  []TopicLag `json:"lag_topics,omitempty"`  // by name
	LagHistory []LagPoint `json:"lag_history,omitempty"` // oldest first

	GroupHome
	Scaling *Scaling          `json:"scaling,omitempty"`
	Pause   *laneconfig.Pause `json:"pause,omitempty"` // absent: it is not paused

	Parked []laneconfig.ParkedKey `json:"parked,omitempty"` // by topic, partition and slot

	Staged []StagedOffset `json:"staged,omitempty"` // oldest first
	Shared *RangeGroup    `json:"shared,omitempty"` // absent: no member knows key ranges

	Consumer *ConsumerGroup `json:"consumer,omitempty"` // absent: its type is not consumer
	Streams  *StreamsGroup  `json:"streams,omitempty"`  // absent: its type is not streams

	Lanes *laneconfig.Group `json:"lanes,omitempty"` // absent: lanes are off, and no partition is split

	Stalls []laneconfig.Stall `json:"stalls,omitempty"` // those with a commit first, then the longest; parked keys are none
	// Queued are the whole partitions that stand still while their members work off a backlog in others.
	Queued []laneconfig.Stall `json:"queued,omitempty"`
}

// ConsumerGroup has the additional fields of a [Group] of the type consumer (KIP-848), whose Generation is the group epoch.
type ConsumerGroup struct {
	AssignmentEpoch int32 `json:"assignment_epoch"` // the group epoch for which the targets were computed
}

// ConsumerMember has the additional fields of a [Member] of such a group.
type ConsumerMember struct {
	Protocol string           `json:"protocol"` // the member's group.protocol: consumer or classic
	Epoch    int32            `json:"epoch"`    // -2: a static member that has left for now
	Rack     string           `json:"rack,omitempty"`
	Topics   []string         `json:"topics"`
	Regex    string           `json:"regex,omitempty"`
	Target   []TopicPartition `json:"target"`
}

// Member is one member of a group.
type Member struct {
	MemberID   string           `json:"member_id"`
	InstanceID string           `json:"instance_id,omitempty"`
	ClientID   string           `json:"client_id"`
	Host       string           `json:"host"`                // "/127.0.0.1", as Kafka writes it
	Assignment []TopicPartition `json:"assignment"`          // empty where it is not a consumer's
	LastHeard  time.Time        `json:"last_heard,omitzero"` // when it last sent a request, or its session was restarted
	Silent     bool             `json:"silent"`              // no request since then, for half its session timeout or longer
	Reason     string           `json:"reason,omitempty"`    // why a member of a range group has no assignment

	Consumer *ConsumerMember `json:"consumer,omitempty"`
	Streams  *StreamsMember  `json:"streams,omitempty"`
}

// TopicPartition is the partitions of one topic that a member was assigned.
type TopicPartition struct {
	Topic      string  `json:"topic"`
	Partitions []int32 `json:"partitions"`
}

// Offset is one committed offset.
type Offset struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	Offset      int64  `json:"offset"`
	LeaderEpoch int32  `json:"leader_epoch"` // -1: none
	Metadata    string `json:"metadata,omitempty"`
	LogEnd      *int64 `json:"log_end,omitempty"` // absent: not known
	Lag         *int64 `json:"lag,omitempty"`
	RecordLag
}

// Uncommitted is a partition without a committed offset. Its lag counts from the log start.
type Uncommitted struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	LogEnd    *int64 `json:"log_end,omitempty"` // absent: not known
	Lag       *int64 `json:"lag,omitempty"`
	RecordLag
}

// Readiness is the response to GET /readyz.
type Readiness struct {
	Ready   bool     `json:"ready"`
	Reasons []string `json:"reasons"` // why not; empty when ready
}

// Problem is the response to a request that failed.
type Problem struct {
	Error string `json:"error"`
}
