package suite

import (
	"path/filepath"
	"strings"
	"time"
)

// A Kind is what a scenario plays.
type Kind string

// The scenarios.
const (
	// Dynamic: members join, leave, die, join; the coordinator dies.
	Dynamic Kind = "dynamic"
	// Static: members with an instance id are restarted in time, by SIGTERM
	// and by SIGKILL; the coordinator dies.
	Static Kind = "static"
	// Range: more range members than partitions; they join, leave, die, join;
	// the coordinator dies.
	Range Kind = "range"
	// Mixed: range members in two languages and plain consumers in several,
	// in one group; they join and leave in turn and die, as the coordinator.
	Mixed Kind = "mixed"
	// Example: the range member of examples/python beside workers in Go, on
	// `coordinatord dev`.
	Example Kind = "example"
	// View1x8 is as Dynamic, but members read a view that shows a topic of one partition with eight; they read committed records.
	View1x8 Kind = "view-1x8"
	// View3x4 is the same of three partitions, shown with twelve; members read as their client does by itself.
	View3x4 Kind = "view-3x4"
	// ViewMoves is a view of three partitions whose leaders move, and then a broker dies instead of the coordinator.
	ViewMoves Kind = "view-moves"
	// Secure: clients log in, by TLS, and have the rights that they need; the daemon's certificate is replaced.
	Secure Kind = "secure"
	// Pattern: a member subscribes to all topics of a pattern; a view that is made is none of them.
	Pattern Kind = "pattern"
	// WithClassic: members of the consumer protocol and classic members in one group, which is converted both ways.
	WithClassic Kind = "with-classic"
	// WithRange: members of the consumer protocol and range members in one group, which is converted both ways.
	WithRange Kind = "with-range"
	// Lanes1: eight plain members on one partition get lanes once the group is switched on; they leave and die until one is left.
	Lanes1 Kind = "lanes-1"
	// Lanes3 is the same on three partitions, switched on before the second member joins.
	Lanes3 Kind = "lanes-3"
	// LanesSecure is Lanes1 with three daemons, three brokers, SASL_SSL and ACLs; the leading daemon and a broker die too.
	LanesSecure Kind = "lanes-secure"
	// LanesJoined: static members subscribe to two topics by a regex; one restarts, Kafka's tool describes them, and lanes are switched off.
	LanesJoined Kind = "lanes-joined"
	// LanesMirror: a split group dies, and continues directly on Kafka from the mirrored offsets.
	LanesMirror Kind = "lanes-mirror"
	// LanesExport is the same with groups export.
	LanesExport Kind = "lanes-export"
)

// Kinds are all scenarios.
var Kinds = []Kind{
	Dynamic, Static, Range, Mixed, WithClassic, WithRange, Example, View1x8, View3x4, ViewMoves, Pattern, Secure,
	Lanes1, Lanes3, LanesSecure, LanesJoined, LanesMirror, LanesExport,
}

// OfLanes is whether the group is switched to lanes.
func (k Kind) OfLanes() bool { return strings.HasPrefix(string(k), "lanes-") }

// OnKafka is whether Kafka can play the scenario as a control.
func (k Kind) OnKafka() bool { return k == Dynamic || k == Static || k == WithClassic }

// OfView is whether members read a view.
func (k Kind) OfView() bool { return k == View1x8 || k == View3x4 || k == ViewMoves }

// Steps are the steps of a scenario in order; the last two judge the whole.
func (k Kind) Steps() []string {
	switch k {
	case Static:
		return []string{"fill", "join", "restart", "kill", "crash", "drain", "end", "resume", "records", "offsets"}
	case Mixed:
		return []string{"fill", "join", "plain", "leave", "kill", "rejoin", "crash", "drain", "end", "resume", "records", "offsets"}
	case WithClassic, WithRange:
		return []string{"fill", "join", "convert", "leave", "again", "replace", "kill", "rejoin", "crash", "drain", "end", "resume", "records", "offsets"}
	case Example:
		return []string{"start", "fill", "join", "share", "give", "take", "drain", "end", "records"}
	case Pattern:
		return []string{"fill", "join", "topics"}
	case Secure:
		return []string{"fill", "rights", "refused", "join", "renew", "crash", "drain", "end", "resume", "records", "offsets"}
	case ViewMoves:
		return []string{"fill", "join", "move", "crash", "drain", "end", "resume", "records", "offsets"}
	case Lanes1, Lanes3:
		return []string{"fill", "join", "split", "leave", "kill", "merge", "drain", "records"}
	case LanesSecure:
		return []string{"fill", "rights", "join", "split", "daemon", "broker", "leave", "kill", "merge", "drain", "records"}
	case LanesJoined:
		return []string{"fill", "join", "split", "pairs", "restart", "describe", "disable", "drain", "records"}
	case LanesMirror, LanesExport:
		return []string{"fill", "join", "split", "kill", "offsets", "kafka", "drain", "records"}
	case Dynamic, Range, View1x8, View3x4:
	}
	return []string{"fill", "join", "leave", "kill", "rejoin", "crash", "drain", "end", "resume", "records", "offsets"}
}

// A Result is how one run of a scenario went.
type Result struct {
	Client string
	Kind   Kind
	Steps  map[string]Step
	// Facts are what was seen on the way and may differ between clients, but
	// not between Kafka and the daemon.
	Facts   map[string]string
	Verdict verdict
	Took    time.Duration
}

// A Step is how one step went. A step that was not reached is not in the map.
type Step struct {
	Took time.Duration
	Err  error
}

// Failed is whether a step went wrong or was not reached.
func (r *Result) Failed() bool {
	for _, s := range r.Kind.Steps() {
		if step, ok := r.Steps[s]; !ok || step.Err != nil {
			return true
		}
	}
	return false
}

// topicOf is the topic of the run whose logs are in dir: all runs are on one Kafka.
func topicOf(dir string) string {
	return "interop-" + strings.ReplaceAll(filepath.Base(dir)+"-"+filepath.Base(filepath.Dir(dir)), ".", "-")
}

// Logs is where the members' logs of a run are.
func Logs(dir, client string, kind Kind, target string) string {
	return filepath.Join(dir, target, client+"-"+string(kind))
}
