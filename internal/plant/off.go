//go:build !plant

// Package plant holds the switches of planted faults: deliberate bugs that show that a test can fail.
//
// In an ordinary build every switch is the constant false, and the compiler removes the faulty code. With the build tag plant,
// the variable PLANTED_FAULT of the environment turns on one switch by its name in on.go, so that all faults share one binary.
// The linker can also build a fault in:
//
//	go build -tags plant -ldflags '-X github.com/coordinatord/coordinatord/internal/plant.chosen=nosync' ./cmd/coordinatord
package plant

// Faults of range groups, which `make selftest` must find.
const (
	CoarseLaterGrant   = false // lets a coarse commit advance ranges that were granted after it
	DelayedOmission    = false // lets a delayed JoinGroup free ranges that were granted after it was sent
	DroppedStep        = false // drops the last step of a frontier at the cap
	LostRelease        = false // acknowledges a release and keeps the range
	MergeHigher        = false // merges steps at the cap to the higher offset
	RaiseWithoutLease  = false // accepts a raise from any member under any lease
	ReleaseAfterReturn = false // accepts a release under the lease from before the range returned to its owner
	ResurrectedLease   = false // grants the newest lease a second time
	StartAboveFrontier = false // starts a range one offset above its frontier
)

// Faults of transactions, which `make selftest` must find.
const (
	DeposedMarker = false // lets markers decide beside a deposed broker, although every daemon has a gate
	EndTxnTrusted = false // takes Kafka's answer to EndTxn for the verdict on all that its producer had staged before
	EndTxnUnheld  = false // passes EndTxn and InitProducerId without waiting for the verdict
	StartIgnored  = false // takes a transaction of the same epoch for the staged one
	PlainUndone   = false // lets staged offsets replace a commit that was received later
	StagedLost    = false // drops staged offsets at an election
)

// Faults of parked keys, which `make selftest` must find.
const (
	MergePassesPark  = false // brings a parked slot level with the lanes that merge beside it
	ParkForgotten    = false // drops a park with the last member, unless its partition is split already
	ParkedInInterim  = false // grants a parked slot while new members wait for their Metadata
	ParkedLossUnseen = false // lets the log start pass a parked slot like any other
	SkipsBacklog     = false // skips all waiting records of a key where one was named
)

// Faults against the rule of positions, which `make selftest` must find.
const (
	FoldBelowStart  = false // gives a partition the offset of its slowest slot, although the log start has passed only that
	ResetPassesPark = false // lets a reset or an import raise a parked slot
)

// Faults of probes, which `make selftest` must find.
const (
	NoWitness  = false // blames a record although no other has passed between its failures
	TrialLeaks = false // releases the records after those of a trial
)

// Faults of lanes, which `make selftest` must find.
const (
	ChildBeforeParent  = false // takes a lane for released as soon as it is to be halved, and grants its halves
	ChallengeAtCommit  = false // challenges with the real commit, so that a sink with its own offsets passes
	ChallengeForgotten = false // lets a new leader lift the hold of a challenge while the member is at the chosen offset
	ChallengeStored    = false // stores a commit of the chosen offset
	LateLaneCommit     = false // accepts a lane's commit above the offset at which the log was truncated
	FallBackPastCommit = false // takes lanes back although committed records come again
	BacklogIgnored     = false // leaves a backlog to its member while others are idle
	MergeAboveLowest   = false // merges lanes at their highest offset, although one has records below it
	NumberReused       = false // gives the numbers of lanes to new partitions while members hold them
)

// Faults of the fence of lanes, which `make selftest` must find.
const (
	LostMarkTrusted = false // stores a commit above the mark of a lane that a former leader has granted
	UnfencedCommit  = false // stores any commit above a mark
	UnfencedFetch   = false // serves a fetch above the mark
)

// Faults of consumer groups, which `make selftest` must find.
const (
	GrowthUnseen = false // keeps the group epoch when a topic gets more partitions
	NullReleases = false // takes a heartbeat without owned partitions for one that owns none
	StrictEpoch  = false // refuses an owner's commit in an older epoch, as before KIP-1251; test/interop/differential must find it too
)

// Faults of streams groups, which `make selftest` must find.
const (
	ColdMove           = false // takes any warm-up that reports a lag for done
	EndlessWarmup      = false // waits without limit for a warm-up that reports no lag
	FormerOwnerCommit  = false // accepts a commit in any older epoch, whichever tasks the member has had since
	LostAssignment     = false // never repeats an assignment whose response was lost, as Kafka
	OrphansUnlisted    = false // lists the endpoints without the tasks of a member that has left
	StaleStatus        = false // sends a fatal status by topics that Kafka has not confirmed
	TaskInProcessTwice = false // assigns a task that another thread of the process still holds
	UnrevokedTask      = false // assigns an active task that its former owner has yet to revoke
)

// Faults of the hand-over, which `make selftest` must find.
const (
	StrangerIgnored     = false // lets a group without a guard member run on beside a member on Kafka
	VisitorReturns      = false // takes a member of another topic at Kafka for a reader
	OffsetsUncopied     = false // takes a group over at the daemon's own offsets
	ReturnInTransaction = false // returns a group while a transaction holds offsets
	ReturnUnrevoked     = false // returns a group before its members have revoked
	ReturnUnwritten     = false // returns a group at the offsets that were last mirrored
	StartBeforeGuard    = false // starts an empty group before its guard member has joined
	StartUnpinned       = false // leaves a partition without a commit to auto.offset.reset at a takeover
	TakeoverUnrevoked   = false // takes a group over before its members have revoked
)

// Faults of views, which `make selftest KIND=twin` must find.
const (
	ForgottenEmptyRange = false // knows deleted offsets to be empty only while the daemon that read them remembers
	Renumbered          = false // numbers all virtual partitions anew when their topic grows
	StaleEnd            = false // tells a reader the end that Kafka gave before the request came
	StaleEpoch          = false // keeps the cache when a response shows a new leader epoch
)

// Faults of the worker library, which `make selftest KIND=worker` must find.
const (
	StaleFilter = false // lets a response advance a range that was granted after its filter was sent
)

// Deviations from Kafka, which the self-test of test/interop/differential must find.
const (
	FetchMissingGroup   = false // answers OffsetFetch for a missing group with GROUP_ID_NOT_FOUND
	FollowerRejoin      = false // starts a rebalance when an unchanged follower rejoins
	HeartbeatCompleting = false // answers Heartbeat with REBALANCE_IN_PROGRESS while a rebalance completes
	JoinV3              = false // answers JoinGroup below v4 with MEMBER_ID_REQUIRED
	LeaveMemberCode     = false // puts a member's error at the top of a LeaveGroup response
	NoRejoinHint        = false // does not tell a classic member of a consumer group that its partitions are free
	ShortAssignment     = false // answers every ConsumerGroupHeartbeat with the assignment
)

// Faults of the fence around scaled applications, which its simulation must find.
const (
	BlindServes       = false // serves Kafka Streams before the daemon has caught up and listed the witnesses
	DrainingServes    = false // serves inputs until the daemon learns of the cutover
	PositionUnchecked = false // confirms a position whose mark the daemon does not know
	PurgeUncapped     = false // passes on one task's purge of a real partition
	WitnessIgnored    = false // trusts a record that is older than its witness
)

// Faults of replication, which `make linearizability` and `make durability` must find.
const (
	EarlyAck    = false // answers a commit when its record is proposed, before it is committed
	NoSync      = false // does not sync the Raft log
	Unconfirmed = false // answers reads without confirming leadership
	WipedVotes  = false // lets a voter that lost its data directory vote
)
