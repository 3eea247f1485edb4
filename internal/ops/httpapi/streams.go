package httpapi

// StreamsGroup has the additional fields of a [Group] of the type streams (KIP-1071), whose Generation is the group epoch. No list is null.
type StreamsGroup struct {
	AssignmentEpoch       int32           `json:"assignment_epoch"` // the group epoch for which the targets were computed
	TopologyEpoch         int32           `json:"topology_epoch"`
	Statuses              []StreamsStatus `json:"statuses"`
	StandbyReplicas       int32           `json:"standby_replicas"`
	WarmupReplicas        int32           `json:"warmup_replicas"`
	AcceptableRecoveryLag int64           `json:"acceptable_recovery_lag"` // records; a warm-up task takes over at this lag
	Subtopologies         []Subtopology   `json:"subtopologies"`
	// Warnings name sub-topologies with tasks that will wait for partitions that do not exist.
	Warnings []string `json:"warnings,omitempty"`
}

// StreamsStatus is a condition of a streams group, as its members are told.
type StreamsStatus struct {
	Code   int8   `json:"code"`
	Name   string `json:"name"` // Kafka's, such as MISSING_SOURCE_TOPICS
	Detail string `json:"detail"`
}

// Subtopology is a part of a topology that has one task for each partition of its inputs.
type Subtopology struct {
	ID                 string   `json:"id"`
	Tasks              int32    `json:"tasks,omitempty"` // absent while the topology does not fit its topics
	Sources            []string `json:"sources"`
	RepartitionSources []string `json:"repartition_sources"`
	RepartitionSinks   []string `json:"repartition_sinks"`
	Changelogs         []string `json:"changelogs"`
}

// StreamsMember has the additional fields of a [Member] of such a group: one stream thread. The member's Assignment has the input
// partitions of its active tasks.
type StreamsMember struct {
	Epoch     int32             `json:"epoch"` // -2: a static member that has left for now
	ProcessID string            `json:"process_id"`
	Endpoint  string            `json:"endpoint,omitempty"` // application.server
	Rack      string            `json:"rack,omitempty"`
	Tags      map[string]string `json:"tags,omitempty"`
	Tasks     []Task            `json:"tasks"` // by role, then by task
}

// The roles of a [Task].
const (
	RoleActive  = "active"
	RoleStandby = "standby"
	RoleWarmup  = "warm-up"
)

// The states of a [Task].
const (
	TaskAssigned = "assigned"
	TaskRevoking = "revoking" // the member has yet to give it up
	TaskPending  = "pending"  // it is in the member's target, and not assigned yet
)

// Task is a member's task in one role.
type Task struct {
	Task        string `json:"task"` // as Kafka Streams logs it: "0_3"
	Subtopology string `json:"subtopology"`
	Partition   int32  `json:"partition"`
	Role        string `json:"role"`
	State       string `json:"state"`
	// Offset and EndOffset are sums over the changelogs of a standby or warm-up task: how far the member has restored them, by its
	// last report, and where they end. Each is absent while it is not known.
	Offset    *int64 `json:"offset,omitempty"`
	EndOffset *int64 `json:"end_offset,omitempty"`
	Lag       *int64 `json:"lag,omitempty"`
}
