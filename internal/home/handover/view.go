package handover

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
)

// View is the leader's local knowledge of a group. It needs no request to Kafka.
type View struct {
	Record   home.Record
	Enabled  bool // homes are switched on; otherwise the records that remain are wound down
	Selected bool // the operator wants the daemon to coordinate the group
	Mirrored bool // so are the groups that began on the daemon
	Guard    Guard
	Own      Group // the daemon's group; its members are those that may have an assignment
	Stored   bool  // the daemon has the group
	Joining  bool  // a member is on its way into the daemon's group
	Urged    bool  // an operator waits for the takeover, to park a key
	Scaled   bool  // it is scaled in place, so Kafka must not become its home; Own.Bound is then set, even without members
	Staged   bool  // an open transaction holds offsets of the daemon's group
	// Duplicates says that the daemon's group is empty, that a start on Kafka could repeat the output of its transactions, and that no
	// operator has accepted that.
	Duplicates bool
	// NeverMirrored says that a member at Kafka may have begun past the group's position, for want of an offset there. The group must
	// not resume at its commits. It stays set until the mirror has written, but is not set while a guard member is held.
	NeverMirrored bool
	// Missing says which ACL the daemon's user lacks for a group whose home is Kafka; empty: none is known. The driver repeats the proof,
	// and ends a Wait when this or Unused changes.
	Missing string
	// Unused says that no client of such a group has come through the daemons lately.
	Unused bool
	// Topics are the real topics that are the group's own: those of its last members, and those in which Kafka lacks progress. A member
	// at Kafka that reads none of them is a visitor, and any other a reader.
	Topics []string
	// Restored says that Kafka has returned from a copy, and that the daemon's offsets are still those of records that it has lost.
	Restored bool
	// Hidden is a topic of the members that the daemon's user may not describe, so that only Kafka can store its offsets; empty: none.
	Hidden string
}

func (v *View) active() bool { return len(v.Own.Members) > 0 || v.Joining }

// wantsGuard reports whether the group is to have a guard member while it has members.
func (v *View) wantsGuard() bool {
	return v.Enabled && (v.Record.FromKafka || v.Mirrored)
}

// Guard is the state of the guard member, as far as this leader runs it.
type Guard struct {
	Held      bool
	Contested bool          // a reader waits at Kafka
	Unfit     bool          // the members are now of another kind, whose newcomers would fail beside it
	Leads     bool          // it assigns the partitions of visitors, and so stays while the group is empty
	Until     time.Time     // the session cannot expire earlier
	Session   time.Duration // the length of a new lease
}

// Group is a group at either home.
type Group struct {
	Members     []Member // by id; without guard members
	Spec        home.Spec
	Rebalancing bool // only known for Kafka's group
	HasGuard    bool // likewise
	HasRegex    bool // likewise: a member may come to read any topic
	// Bound is why the members cannot change their home while they run; empty: they can.
	Bound string
	// Stays is why Kafka's group is not taken over when it is next empty either; empty: it is.
	Stays string
	// Parked says that the daemon's group has members and parked keys, which a return would deliver. Bound is then set.
	Parked bool
}

func (g *Group) empty() bool { return len(g.Members) == 0 && !g.Rebalancing }

// Member is a member of a [Group].
type Member struct {
	ID       string
	Instance string // empty: it is not static
}

// Sighting is the gateways' latest note of a member.
type Sighting struct {
	At       time.Time
	Released uint64        // the epoch in which it has given up all partitions; 0: it may own some
	Since    time.Time     // when its gateway began to note it, and its commits; zero: it notes none
	Session  time.Duration // 0: not known
}

// Op is the kind of an [Action].
type Op uint8

// All operations may be repeated. One that fails may still have had its effect.
const (
	Wait         Op = iota // for Action.Timeout, or until a member joins or a proof has another result
	Stop                   // the group needs no machine until it gets a member or its record changes
	Store                  // replace the view's record by Action.Record, unless it has changed
	Describe               // read Result.Kafka
	QueryMembers           // read Result.Sightings
	Inspect                // read Result.Inspection for the topics of Action.Spec, and then Result.Sightings
	Probe                  // prove that the daemon may use Kafka's group; with Action.Members, first wait for the group's turn
	Join                   // replace Action.Remove at Kafka by a guard member for Action.Spec
	Resume                 // continue the session of a guard member for Action.Spec
	Leave                  // remove any guard member
	Open                   // let the daemon's group run as usual
	Merge                  // remove Action.Remove from it, merge its lanes, and read Result.Departed; Uneven or Pending until that is done
	Unpark                 // send its waiting joins back to the gateways, and read Result.Departed
	Close                  // remove its members, and refuse joins and commits; Pending while a transaction is open
	Abort                  // abort the open transactions of the static Action.Members; Result.Error names one that is left
	Copy                   // store Kafka's offsets on the daemon; Pending while a transaction is open
	Pin                    // complete the secured positions of the partitions that have no commit, with the earliest possible ones
	PinAtKafka             // commit those to Kafka, as pins
	Write                  // commit the daemon's offsets to Kafka, as the guard member if there is one
	Overwrite              // likewise, also over other clients' commits
	Secure                 // store the positions of Action.Members and Action.Spec, which are Kafka's; Failed while one is in doubt
	FindPins               // Pending if Kafka's group has pins
	EndPins                // remove them, beside Action.Members if there are any; Pending if that has to wait until it is empty
)

// Action is the driver's next step.
type Action struct {
	Op      Op
	Timeout time.Duration // 0 for Store and Stop
	Brief   bool          // the timeout does not grow with the response time of the brokers
	Record  home.Record
	Spec    home.Spec
	Remove  []string // member ids
	Members []string // likewise; for Abort, instance ids
	First   []string // QueryMembers: the ids of slow members, which the gateways make revoke in any phase for SlowLease
}

// Outcome classifies a [Result].
type Outcome uint8

// The outcomes.
const (
	OK      Outcome = iota
	Pending         // see the operation
	Failed          // worth a retry
	Denied          // by Kafka's ACLs
	Refused         // by the brokers' group settings, or because Kafka's group has visitors and no guard member
	InUse           // Join, Write: Kafka's group has other members, or another client's commit
	Behind          // Write: it has other members, and lacks commits of the daemon's group
	Lost            // Resume: there is no guard member
	Uneven          // Merge: a return would repeat records, and waits without a time limit
)

// Result is the result of an [Action].
type Result struct {
	Outcome    Outcome
	Error      string // for operators, unless the outcome is OK
	Kafka      Group
	Sightings  map[string]Sighting // by member id
	Inspection Inspection
	// Departed has the ids in View.Own that have left, expired or been replaced. A classic group stores that only with its next
	// generation, and none begins while the gateways hold the joins.
	Departed []string
}
