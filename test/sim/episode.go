package sim

import (
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Episode is all that decides what is played.
type Episode struct {
	Seed    uint64
	Setting Setting
	Ops     []Op // by time
	// Calm is how long after the last operation faults have stopped and what can move must have moved.
	Calm time.Duration
}

// Setting is the world of an episode.
type Setting struct {
	Seats      int   // clients that may exist at a time
	PlainSeats int   // so many of them are for plain members only, and the others for range members; 0: any for all
	Goers      Goers // who leaves and crashes
	Stay       int   // the first seats are for members that stay; their handlers hang, and no others'
	Busy       bool  // somebody leaves when there is no room for one who comes, and the other way round
	Topics     int
	Partitions int           // of each topic at the beginning
	Keys       int           // of each partition
	NullKeys   int           // of a thousand records, how many have no key
	Rate       time.Duration // mean time between two appends to a partition
	Batch      int           // the most records of an append
	Handler    time.Duration // mean time that a handler takes
	Delay      time.Duration // mean time that a message takes
	Session    time.Duration
	Rebalance  time.Duration
	Commit     time.Duration  // between two commits of a member
	Reset      keyrange.Reset // of range members
	Drain      time.Duration
	Policy     group.DrainPolicy
	PlainJoin  group.PlainJoin
	Align      time.Duration
	MaxSteps   int
	MaxRanges  int
	MaxOwners  int
	Pause      time.Duration // group.keyrange.rebalance.pause.ms
	LogCheck   time.Duration
	Lazy       bool // what is drained is given back with the next commit, not at once
	Mixed      bool // plain members that cannot be in one classic group may come together

	// Transactions, each in parts of a thousand. An episode with transactions has no OpTruncate and no OpRecreate.
	Transactional   int // members that commit in transactions
	SkippedMarkers  int // transactions whose marker Kafka never writes
	CrashesInTxn    int // transactions whose process ends between TxnOffsetCommit and EndTxn
	RewindsAfterTxn int // transactions of plain members that a rewind follows
	DeposedBrokers  int // ends of transactions at which a broker loses its controller, and commits of which a late copy arrives
	GatewayDeaths   int // EndTxn requests whose gateway dies after Kafka has answered

	Ungated bool // a daemon of an older release has no gate, so markers decide; no broker is deposed

	Retention      time.Duration // of offsets; 0: longer than any episode
	QuietPartition bool          // partition 0 gets records only in bursts, and consumers commit only after a record

	Lanes LaneSetting
}

// Goers says who comes and goes.
type Goers uint8

// Those who come and go.
const (
	AllGo Goers = iota
	PlainGo
	RangeGo
)

// DefaultSetting is a world in which everything is likely to happen.
func DefaultSetting() Setting {
	return Setting{
		Seats: 6, Topics: 1, Partitions: 2, Keys: 8, NullKeys: 50,
		Rate: 1500 * time.Millisecond, Batch: 6, Handler: 15 * time.Millisecond, Delay: 4 * time.Millisecond,
		Session: 3 * time.Second, Rebalance: 4 * time.Second, Commit: 2 * time.Second,
		Reset: keyrange.ResetEarliest, Drain: 2 * time.Second, Policy: group.DrainWait, PlainJoin: group.PlainAlign, Align: 2 * time.Second,
		MaxSteps: 64, MaxRanges: 64, MaxOwners: 8, Pause: 300 * time.Millisecond, LogCheck: 2 * time.Second,
	}
}

// OpKind says what an operation does.
type OpKind uint8

// The operations. Each does nothing where it does not fit: an episode stays meaningful when operations are left out.
const (
	OpStartRange OpKind = iota // seat Who starts a range member; Arg: variant bits
	OpStartEager               // a plain member with an eager assignor
	OpStartCoop                // a plain member with a cooperative assignor
	OpLeave                    // finishes, commits, releases and leaves; a static member just ends
	OpCrash                    // ends at once
	OpPause                    // stands still for Arg milliseconds; Arg2 1: wakes with a commit, 2: with a start
	OpReset                    // its connection breaks; what was on the wire is lost or comes late
	OpIsolate                  // nothing of it gets through for Arg milliseconds
	OpHang                     // the next handler takes Arg milliseconds
	OpRewind                   // a plain member goes back by Arg records
	OpTwin                     // seat Who starts a second process of the same static member
	OpClaim                    // seat Who starts a range member that claims a worker-id of another
	OpMischief                 // seat Who sends what it must not; Arg: what
	OpHot                      // seat Who reports a hot slot
	OpRelease                  // seat Who gives back something that nobody asked for
	OpRejoin                   // seat Who joins again, without a reason
	OpLead                     // the leader changes; Arg: how many proposals in flight survive, Arg2: milliseconds of the old one's last lease
	OpLose                     // the next Arg proposals are refused
	OpDoubt                    // the next Arg proposals are taken for failed, and are committed later
	OpRestart                  // a follower starts again from a copy of the image and the log after it
	OpStale                    // commits find the end of the log unknown for Arg milliseconds
	OpBurst                    // Arg records at once
	OpRetain                   // the log start moves up by Arg records
	OpTruncate                 // an unclean election cuts off Arg records
	OpGrow                     // one more partition
	OpRecreate                 // a topic is deleted, and created again after Arg milliseconds
	OpAdmin                    // an operator asks, resets offsets or deletes; Arg: what
	OpCalm                     // for Arg milliseconds nothing goes wrong, and at the end what can move must have moved
	OpClock                    // the wall clock of the coordinator jumps to Arg milliseconds ahead of virtual time

	// The operations of episodes of lanes.
	OpStartConsumer // seat Who starts a consumer that may get lanes; Arg: the seed of its kind
	OpSwitch        // the operator sets a group's lane mode to Arg
	OpOrder         // the operator chooses rule Arg of order
	OpProduce       // client id Arg begins to produce
	OpCutDaemon     // daemon Who applies no record for Arg milliseconds, and goes on serving fetches
	OpSlowKey       // the records of one key take long from now on
	OpElect         // a partition gets a new leader epoch, and loses nothing
	OpDiverge       // an unclean election cuts off Arg records, and others take their offsets at once
	OpGrowFar       // a topic grows beyond its first lane number
	OpDeny          // for Arg milliseconds the daemon's user may not read the topics

	// The operations of episodes with parked keys.
	OpPark   // the operator parks key Arg
	OpRetry  // retries parked key Who
	OpSkip   // skips records of it
	OpPoison // Arg records at once, the last of which crashes its consumer
	OpOutage // for Arg seconds every record does

	// The operations of the world of operators.
	OpStop      // all members leave, or are killed
	OpSetOffset // a partition is reset to Arg records before its end
	OpDelete    // the group is deleted, or one offset of it
	OpExport    // Kafka gets the offsets, and its group goes on by Arg records
	OpImport    // the group gets Kafka's offsets

	// The operations of the worlds of habits.
	OpSeek       // a consumer seeks forward by Arg offsets
	OpBadRecord  // the next record of a consumer fails, and it seeks past that one
	OpRenew      // the operator switches lanes off, and after Arg milliseconds on again
	OpKillDaemon // the gateway of daemon Who crashes, and is back after Arg milliseconds
	OpStopDaemon // likewise, but it stops gracefully

	OpPauseGroup // the group is paused for at most Arg milliseconds
	OpReplay     // likewise, and a partition is reset to Arg2 records before its end
	opKinds
)

var opNames = [opKinds]string{
	"start range", "start eager", "start coop", "leave", "crash", "pause", "reset", "isolate", "hang", "rewind", "twin", "claim", "mischief",
	"hot", "release", "rejoin", "lead", "lose", "doubt", "restart", "stale", "burst", "retain", "truncate", "grow", "recreate", "admin", "calm",
	"clock", "consumer", "switch", "order", "produce", "cut daemon", "slow key", "elect", "diverge", "grow far", "deny", "park", "retry", "skip", "poison", "outage",
	"stop", "set offset", "delete", "export", "import", "seek", "bad record", "renew", "kill daemon", "stop daemon",
	"pause group", "replay",
}

func (k OpKind) String() string { return opNames[k] }

// Op is one operation.
type Op struct {
	At        time.Duration
	Kind      OpKind
	Who       int // a seat, or where it fits a topic and partition; taken modulo what there is
	Arg, Arg2 int64
}

func (o Op) String() string {
	return fmt.Sprintf("%9.3fs %-11s who=%d arg=%d arg2=%d", o.At.Seconds(), o.Kind, o.Who, o.Arg, o.Arg2)
}
