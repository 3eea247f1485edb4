package lane

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/topicname"
	"github.com/coordinatord/coordinatord/internal/lane/order"
)

// MaxDeadLetterTopics bounds [Options.DeadLetterTopics].
const MaxDeadLetterTopics = 64

// The bounds of [Options.ParkAfter].
const (
	MinParkAfter = time.Second
	MaxParkAfter = 24 * time.Hour
)

// MaxPauseLease bounds how long the pause of a command lasts without a renewal.
const MaxPauseLease = 10 * time.Minute

// OptionTooEarly refuses an option of [NewerFields] while a daemon of the cluster would ignore it, or exit at its record.
const OptionTooEarly = "some daemon's release does not know this option of lanes: upgrade every daemon first"

// Options are an operator's choices for a group's lanes, beside the mode.
type Options struct {
	// Force splits partitions in spite of findings, other than [CauseACL], [CausePartitioner], [CauseAssignor] and [CauseProducer].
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
	// OrderBy is key, header:NAME or none. It is empty unless an operator has chosen, and the lanes then order by key.
	OrderBy string `json:"order_by,omitempty"`
	// KeylessSpread gives up the order among the records that lack the key or header.
	KeylessSpread bool `json:"keyless_spread,omitempty"`
	// MaxRate bounds the records that the whole group is served in a second; 0: nothing does.
	MaxRate int32 `json:"max_rate,omitempty"`
	Retries
}

// Order returns the rule that valid options ask for.
func (o Options) Order() order.Rule {
	rule, _ := order.Parse(o.OrderBy, o.KeylessSpread)
	return rule
}

// FitV1 reports whether v0.5.0 has all of these options, or behaves as they say.
func (o Options) FitV1() bool {
	return !o.NoBalance && (o.OrderBy == "" || o.OrderBy == "key") && o.MaxRate == 0 && o.noRetries()
}

// IsZero reports whether no option is set.
func (o Options) IsZero() bool { return !o.Merge && o.fitMode() }

// fitMode reports whether a mode can stand for the options.
func (o Options) fitMode() bool {
	return !o.Force && !o.NoMerge && !o.NoBalance && len(o.DeadLetterTopics) == 0 && o.ParkAfter == 0 &&
		o.OrderBy == "" && !o.KeylessSpread && o.MaxRate == 0 && o.noRetries()
}

// Validate returns an error unless each option is within its bounds, and the dead-letter topics are legal names, sorted and distinct.
func (o Options) Validate() error {
	if _, err := order.Parse(o.OrderBy, o.KeylessSpread); err != nil {
		return err
	}
	if o.MaxRate < 0 {
		return errors.New("the rate must be a positive number of records a second, or 0 for no limit")
	}
	if err := o.validateRetries(); err != nil {
		return err
	}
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

// AsV1 returns the switch with the order that it has in v0.5.0, whose lanes order by key whatever the partitioner, and spread the records
// without one. A switch that does not enable lanes has no order there.
func (s Switch) AsV1() Switch {
	s.OrderBy, s.KeylessSpread = "", s.Mode.Enabled()
	if s.Mode.Enabled() {
		s.OrderBy = "key"
	}
	return s
}

// ModeOnly returns the meaning of a mode that is stored without options, as v0.3.0 stores it: there, On merges every group.
func ModeOnly(group string, mode Mode) Switch {
	return Switch{Mode: mode, Merge: mode == On && !MergesByDefault(group)}
}

// IsModeOnly reports whether [ModeOnly] restores the switch from its mode.
func (s Switch) IsModeOnly(group string) bool {
	return s.fitMode() && s.Merge == ModeOnly(group, s.Mode).Merge
}

// Fields is a set of the fields of a [Switch]. Its values are sent between daemons.
type Fields uint16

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
	FieldOrderBy
	FieldKeyless
	FieldMaxRate
	FieldRetryAfter
	FieldSkipTo
	FieldMaxSkips

	// NewerFields are those that v0.5.0 does not know.
	NewerFields  = FieldNoBalance | FieldOrderBy | FieldKeyless | FieldMaxRate | FieldRetryAfter | FieldSkipTo | FieldMaxSkips
	OptionFields = FieldForce | FieldMerge | FieldDeadLetterTopics | FieldParkAfter | NewerFields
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
	replace(u, FieldForce, &s.Force, u.Force)
	replace(u, FieldMerge, &s.Merge, u.Merge)
	replace(u, FieldNoBalance, &s.NoBalance, u.NoBalance)
	replace(u, FieldParkAfter, &s.ParkAfter, u.ParkAfter)
	if u.Keep&FieldOrderBy == 0 && !u.Order().SameValues(s.Order()) { // the consent was for the records that lack another value
		s.KeylessSpread = false
	}
	replace(u, FieldOrderBy, &s.OrderBy, strings.Clone(u.OrderBy))
	replace(u, FieldKeyless, &s.KeylessSpread, u.KeylessSpread)
	replace(u, FieldMaxRate, &s.MaxRate, u.MaxRate)
	replace(u, FieldRetryAfter, &s.RetryAfter, slices.Clone(u.RetryAfter))
	replace(u, FieldSkipTo, &s.SkipTo, strings.Clone(u.SkipTo))
	replace(u, FieldSkipTo, &s.SkipFrom, slices.Clone(u.SkipFrom))
	replace(u, FieldMaxSkips, &s.MaxSkips, u.MaxSkips)
	topics := slices.Clone(u.DeadLetterTopics)
	for i, topic := range topics {
		topics[i] = strings.Clone(topic)
	}
	replace(u, FieldDeadLetterTopics, &s.DeadLetterTopics, topics)
	return s
}

func replace[T any](u Update, field Fields, stored *T, value T) {
	if u.Keep&field == 0 {
		*stored = value
	}
}
