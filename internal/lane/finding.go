package lane

// Finding is a reason why a group's lanes are limited, or a warning about its members.
type Finding struct {
	Kind      FindingKind
	Cause     Cause
	Topic     string // "": all topics of the group
	Member    string // if not "", Restraint is for this member alone, and NoSplit means that it holds no lanes
	Restraint Restraint
	Text      string // the evidence and the fix
}

// Same reports whether two findings differ at most in their restraint and their evidence.
func (f *Finding) Same(other *Finding) bool {
	return f.Kind == other.Kind && f.Cause == other.Cause && f.Topic == other.Topic && f.Member == other.Member
}

// Forced returns the finding as it stands under --force, which leaves only a warning of all but [CauseACL], [CausePartitioner],
// [CauseAssignor] and [CauseProducer]. The last two have no restraint to lift.
func (f Finding) Forced() Finding {
	if f.Cause != CauseACL && f.Cause != CausePartitioner && (f.Restraint != 0 || f.Cause == CauseFormat) {
		f.Kind = Warning
		f.Restraint = 0
		f.Text = "overridden by --force: " + f.Text
	}
	return f
}

// FindingKind says how the daemon has acted on a finding. The values are stored, and are labels of a metric.
type FindingKind string

// The kinds of [Finding].
const (
	Withheld FindingKind = "withheld"  // lanes are not handed out
	FellBack FindingKind = "fell_back" // lanes were handed out, and are taken back
	Warning  FindingKind = "warning"   // lanes go on
)

// Cause names the rule of a finding. The values are constants: they are stored, and are labels of a metric.
type Cause string

// The causes that more than one package knows.
const (
	CauseACL         Cause = "acl"          // a member may not read the topic
	CauseAssignor    Cause = "assignor"     // the coordinator cannot assign for the group
	CauseElection    Cause = "election"     // the members elect a leader by partition number
	CauseUnfetched   Cause = "unfetched"    // a lane is not fetched
	CauseUncommitted Cause = "uncommitted"  // no lane is committed
	CauseGaps        Cause = "gaps"         // commits stop at the first gap of each lane
	CauseMergedStall Cause = "merged_stall" // a merged partition is not fetched
	CauseRewind      Cause = "rewind"       // the group went back after a merge
)

// Restraint is a set of limits on the cut of a partition. The zero value limits nothing.
type Restraint uint8

// The limits. StaySplit and the mode NoMerge hold over Merge; none holds over lanes being switched off.
const (
	NoSplit   Restraint = 1 << iota // neither the partition nor a lane of it is halved
	StaySplit                       // its lanes stay
	Merge                           // its lanes are merged as soon as that repeats nothing
	MergeNow                        // its lanes are merged in any mode, even if that repeats records

	KeepCut   = NoSplit | StaySplit
	KeepWhole = NoSplit | Merge
)

// Has reports whether r includes all of some limits.
func (r Restraint) Has(limits Restraint) bool { return r&limits == limits }
