package lane

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/topicname"
)

// MaxDeadLetterTopics bounds [Options.DeadLetterTopics].
const MaxDeadLetterTopics = 64

// The bounds of [Options.ParkAfter].
const (
	MinParkAfter = time.Second
	MaxParkAfter = 24 * time.Hour
)

// NoBalanceTooEarly refuses [Options.NoBalance] while a daemon of the cluster would ignore the option, or exit at its record.
const NoBalanceTooEarly = "some daemon's release cannot switch off the balancing of one group: upgrade every daemon first"

// Options are an operator's choices for a group's lanes, beside the mode.
type Options struct {
	// Force splits partitions in spite of findings, other than [CauseACL], [CauseAssignor] and [CauseProducer].
	Force bool `json:"force,omitempty"`
	// Merge lets the mode On merge a group for which [MergesByDefault] is false.
	Merge bool `json:"merge,omitempty"`
	// NoMerge remembers the mode NoMerge while the mode is Off, for [FieldNoMerge]. [Update.Apply] derives it.
	NoMerge bool `json:"no_merge,omitempty"`
	// NoBalance keeps the load from beginning a rebalance: members get shares by count, and keep them until the members change.
	NoBalance bool `json:"no_balance,omitempty"`
	// DeadLetterTopics get records that are addressed to the partition number of a lane. They are sorted and distinct, and shared
	// between copies.
	DeadLetterTopics []string `json:"dead_letter_topics,omitempty"`
	// ParkAfter is how long a position may stand still before the group is probed for a stuck key; 0: it never is.
	ParkAfter time.Duration `json:"park_after,omitempty"`
}

// IsZero reports whether no option is set.
func (o Options) IsZero() bool { return !o.Merge && o.fitMode() }

// fitMode reports whether a mode can stand for the options.
func (o Options) fitMode() bool {
	return !o.Force && !o.NoMerge && !o.NoBalance && len(o.DeadLetterTopics) == 0 && o.ParkAfter == 0
}

// Validate returns an error unless the dead-letter topics are legal names, sorted, distinct, and at most [MaxDeadLetterTopics], and
// ParkAfter is 0 or within its bounds.
func (o Options) Validate() error {
	if o.ParkAfter != 0 && (o.ParkAfter < MinParkAfter || o.ParkAfter > MaxParkAfter) {
		return fmt.Errorf("the time after which a key is parked must be between %v and %v, or 0 for never", MinParkAfter, MaxParkAfter)
	}
	if len(o.DeadLetterTopics) > MaxDeadLetterTopics {
		return fmt.Errorf("a group can have at most %d dead-letter topics", MaxDeadLetterTopics)
	}
	for i, topic := range o.DeadLetterTopics {
		switch {
		case !topicname.Legal(topic):
			return fmt.Errorf("%.250q is not a legal topic name", topic)
		case i > 0 && o.DeadLetterTopics[i-1] >= topic:
			return errors.New("the dead-letter topics must be sorted and distinct")
		}
	}
	return nil
}

// MergesByDefault is false for the groups of Kafka Connect. Many sinks resume at an offset that they have stored for the partition
// number, so a merge would replay everything since the split.
func MergesByDefault(group string) bool { return !strings.HasPrefix(group, "connect-") }

// Switch is all that operators have set for a group's lanes. The zero value is that of a group for which they have set nothing.
type Switch struct {
	Mode Mode `json:"mode"`
	Options
	// Level, with the mode Off, keeps the lanes until a merge repeats nothing. The leader derives it from [Update.EndParks].
	Level bool `json:"-"`
}

// ForcedOff reports whether lanes merge at once, without a wait until they are level.
func (s Switch) ForcedOff() bool { return s.Mode == Off && !s.Level }

// ModeOnly returns the meaning of a mode that is stored without options, as v0.3.0 stores it: there, On merges every group.
func ModeOnly(group string, mode Mode) Switch {
	return Switch{Mode: mode, Merge: mode == On && !MergesByDefault(group)}
}

// IsModeOnly reports whether [ModeOnly] restores the switch from its mode.
func (s Switch) IsModeOnly(group string) bool {
	return s.fitMode() && s.Merge == ModeOnly(group, s.Mode).Merge
}

// Fields is a set of the fields of a [Switch]. Its values are sent between daemons.
type Fields uint8

// The fields.
const (
	FieldMode Fields = 1 << iota
	FieldForce
	FieldMerge
	FieldDeadLetterTopics
	FieldParkAfter
	// FieldNoMerge is the choice between the modes On and NoMerge. An update that keeps it switches lanes on as they last were.
	FieldNoMerge
	FieldNoBalance

	OptionFields = FieldForce | FieldMerge | FieldDeadLetterTopics | FieldParkAfter | FieldNoBalance
)

// Update replaces the fields of a group's switch, except those in Keep.
type Update struct {
	Switch
	Keep Fields `json:"keep,omitempty"`
	// EndParks switches lanes off by force: parks end, and the lanes merge at their lowest offset without a wait.
	EndParks bool `json:"end_parks,omitempty"`
}

// EnabledMode returns the mode that switches lanes on, with or without merges.
func EnabledMode(noMerge bool) Mode {
	if noMerge {
		return NoMerge
	}
	return On
}

// SetMode returns the update that changes only the mode.
func SetMode(mode Mode) Update { return Update{Mode: mode, Keep: OptionFields} }

// Apply returns the switch after the update. It shares no memory with the update.
func (u Update) Apply(s Switch) Switch {
	if u.Keep&FieldMode == 0 {
		noMerge := s.Mode == NoMerge || s.NoMerge
		s.Mode = u.Mode
		s.NoMerge = noMerge && u.Mode == Off
		if u.Mode.Enabled() && u.Keep&FieldNoMerge != 0 {
			s.Mode = EnabledMode(noMerge)
		}
	}
	if u.Keep&FieldForce == 0 {
		s.Force = u.Force
	}
	if u.Keep&FieldMerge == 0 {
		s.Merge = u.Merge
	}
	if u.Keep&FieldNoBalance == 0 {
		s.NoBalance = u.NoBalance
	}
	if u.Keep&FieldParkAfter == 0 {
		s.ParkAfter = u.ParkAfter
	}
	if u.Keep&FieldDeadLetterTopics == 0 {
		s.DeadLetterTopics = slices.Clone(u.DeadLetterTopics)
		for i, topic := range s.DeadLetterTopics {
			s.DeadLetterTopics[i] = strings.Clone(topic)
		}
	}
	return s
}
