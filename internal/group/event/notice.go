package event

// Notice reports a change or a problem in a group, for logs and metrics; the machine itself never logs.
type Notice struct {
	Kind       NoticeKind
	Group      string
	Generation int32
	Member     string // "" when the notice is not about one member
	Reason     string
	Count      int // members of a generation, offsets expired; 0 when it has no meaning
	Subject    Subject
	Value      string // one more name, by Kind: a replaced member, a worker, a mode, a cause; "" when there is none
}

// NoticeKind is the type of a notice. It is the text of the log line and the label of the metric.
type NoticeKind string

// The kinds of [Notice].
const (
	GroupCreated        NoticeKind = "group created"
	RebalanceStarted    NoticeKind = "rebalance started"
	GenerationBegun     NoticeKind = "generation begun"
	AssignmentStored    NoticeKind = "assignment stored"
	GroupEmptied        NoticeKind = "group empty"
	GroupDeleted        NoticeKind = "group deleted"
	MemberJoined        NoticeKind = "member joined"
	MemberIDIssued      NoticeKind = "member id issued"
	MemberIDExpired     NoticeKind = "member id expired"
	MemberLeft          NoticeKind = "member left"
	MemberExpired       NoticeKind = "member expired"
	MemberFenced        NoticeKind = "member fenced"
	MemberReplaced      NoticeKind = "static member replaced"
	RequestRefused      NoticeKind = "request refused"
	CommitStale         NoticeKind = "commit stale at apply"
	OffsetsExpired      NoticeKind = "offsets expired"
	OffsetsDeleted      NoticeKind = "offsets deleted"
	TopicOffsetsDropped NoticeKind = "topic offsets dropped"
	StagedDropped       NoticeKind = "staged offsets dropped"
	ConsumerGroupBegun  NoticeKind = "group speaks the consumer protocol"

	StreamsGroupBegun     NoticeKind = "group uses the streams protocol"
	TopologyReplaced      NoticeKind = "topology replaced"
	TopologyNotReady      NoticeKind = "topology does not fit its topics"
	InternalTopicsMissing NoticeKind = "internal topics missing"
	TasksWillStall        NoticeKind = "tasks wait for partitions that do not exist"
	TasksWithheld         NoticeKind = "tasks of a scaled application withheld"
	ShutdownRequested     NoticeKind = "shutdown of the application requested"

	RangeGroupBegun     NoticeKind = "group is shared" // the text is the value of a metric's label
	RangeGroupEnded     NoticeKind = "group is classic again"
	WorkerFenced        NoticeKind = "worker claimed by another member"
	RangesGranted       NoticeKind = "ranges granted"
	RangesDraining      NoticeKind = "ranges to be given back"
	RangesReturned      NoticeKind = "ranges stay with their owner"
	RangesStolen        NoticeKind = "ranges taken after the drain timeout"
	DrainLate           NoticeKind = "range not given back in time"
	HandOverBegun       NoticeKind = "hand-over to a plain member begun"
	HandOverDone        NoticeKind = "hand-over to a plain member done"
	HandOverTimedOut    NoticeKind = "hand-over to a plain member timed out"
	RecordsGone         NoticeKind = "log start passed the frontier"
	LogTruncated        NoticeKind = "log truncated below the frontier"
	ResetPoliciesDiffer NoticeKind = "reset policies of members differ"
	SlotIsHot           NoticeKind = "hot slot"

	RateLimitEnded   NoticeKind = "rate limit ended"
	LanesSwitched    NoticeKind = "lane mode set"
	LanesWithheld    NoticeKind = "lanes withheld"
	LanesFellBack    NoticeKind = "lanes taken back"
	LanesWarning     NoticeKind = "lanes may harm the application"
	ProbeBegun       NoticeKind = "probe begun"
	ProbeTrialFailed NoticeKind = "probe trial failed"
	ProbeEnded       NoticeKind = "probe ended"
	ProbeImpossible  NoticeKind = "probe impossible"
	LanesReordered   NoticeKind = "order of lanes set"
	LanesSplit       NoticeKind = "partition split into lanes"
	LanesMerged      NoticeKind = "lanes merged"
	LanesNotMerged   NoticeKind = "lanes not merged"
	LanesRepeat      NoticeKind = "lanes merged at their lowest offset"
	ResetRepeats     NoticeKind = "reset repeats committed records"
	WorkDivided      NoticeKind = "work divided anew"
	LanesHalved      NoticeKind = "lanes of a late member halved"
	LanesRenumbered  NoticeKind = "lanes renumbered for a grown topic"
	LanesUnassigned  NoticeKind = "lane numbers removed from an assignment"

	KeyParked         NoticeKind = "key parked"
	KeyRetried        NoticeKind = "parked key retried"
	KeySkipped        NoticeKind = "parked records skipped"
	GroupPaused       NoticeKind = "group paused"
	GroupResumed      NoticeKind = "group resumed"
	ParkSpared        NoticeKind = "reset leaves parked records waiting"
	ParkEnded         NoticeKind = "key can no longer be parked"
	ParkedRecordsGone NoticeKind = "parked records deleted"
	RetryBegun        NoticeKind = "retry begun"
	RetryPassed       NoticeKind = "retry passed"
	RetryEnded        NoticeKind = "retry did not pass"
	RecordBlamed      NoticeKind = "record failed every retry"
	RecordDiverted    NoticeKind = "record copied and skipped"
)
