package laneconfig

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// Writable are the configs that operators can set.
var Writable = []string{Mode, Force, Merge, DeadLetterTopics, ParkAfter, NoBalance}

// Modifiers are the configs that qualify a change of the [Mode], and are not stored.
var Modifiers = []string{EndParks, KeepNoMerge}

// NoChange returns an update that keeps every field.
func NoChange() lane.Update { return lane.Update{Keep: lane.FieldMode | lane.OptionFields} }

// Set adds the change of a [Writable] config, or one of the [Modifiers], to an update. A nil value deletes the config. After an error the update is not valid.
func Set(u *lane.Update, name string, value *string) (err error) {
	field := fields[name]
	switch name {
	case Mode:
		u.Mode, err = parseMode(value)
	case Force:
		u.Force, err = parseBool(value)
	case Merge:
		u.Merge, err = parseBool(value)
	case NoBalance:
		u.NoBalance, err = parseBool(value)
	case DeadLetterTopics:
		u.DeadLetterTopics, err = parseTopics(value)
	case ParkAfter:
		u.ParkAfter, err = parseParkAfter(value)
	case EndParks:
		u.EndParks, err = parseBool(value)
	case KeepNoMerge:
		var keep bool
		if keep, err = parseBool(value); keep {
			u.Keep |= lane.FieldNoMerge
		}
	default:
		return fmt.Errorf("%.250q is no config of lanes that can be set", name)
	}
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", name, err)
	case u.Keep&field != field:
		return fmt.Errorf("%s is named twice", name)
	}
	u.Keep &^= field
	return nil
}

// fields has the field of each [Writable] config.
var fields = map[string]lane.Fields{
	Mode: lane.FieldMode, Force: lane.FieldForce, Merge: lane.FieldMerge, DeadLetterTopics: lane.FieldDeadLetterTopics, ParkAfter: lane.FieldParkAfter,
	NoBalance: lane.FieldNoBalance,
}

// Configs returns the names and values from which [Set] builds an update. Its mode must not be [lane.Default].
func Configs(u lane.Update) map[string]string {
	configs := make(map[string]string)
	values := Group{Mode: u.Mode.String(), Options: u.Options}
	for name, field := range fields {
		if u.Keep&field == 0 {
			configs[name], _ = values.Config(name)
		}
	}
	if u.EndParks {
		configs[EndParks] = "true"
	}
	if u.Keep&lane.FieldNoMerge != 0 {
		configs[KeepNoMerge] = "true"
	}
	return configs
}

func parseMode(value *string) (lane.Mode, error) {
	if value == nil {
		return lane.Default, nil
	}
	for _, mode := range []lane.Mode{lane.On, lane.NoMerge, lane.Off} {
		if *value == mode.String() {
			return mode, nil
		}
	}
	return lane.Default, errors.New("must be on, no-merge or off")
}

func parseBool(value *string) (bool, error) {
	switch {
	case value == nil || strings.EqualFold(*value, "false"):
		return false, nil
	case strings.EqualFold(*value, "true"):
		return true, nil
	}
	return false, errors.New("must be true or false")
}

func parseParkAfter(value *string) (time.Duration, error) {
	if value == nil {
		return 0, nil
	}
	millis, err := strconv.ParseInt(*value, 10, 32)
	if err != nil {
		return 0, fmt.Errorf("must be a number of milliseconds, at most %d", lane.MaxParkAfter.Milliseconds())
	}
	o := lane.Options{ParkAfter: time.Duration(millis) * time.Millisecond}
	return o.ParkAfter, o.Validate()
}

func parseTopics(value *string) ([]string, error) {
	if value == nil {
		return nil, nil
	}
	return ParseTopics(*value)
}

// ParseTopics parses a value of [DeadLetterTopics], and returns the names sorted and distinct. The empty text has none.
func ParseTopics(text string) ([]string, error) {
	if text == "" {
		return nil, nil
	}
	var topics []string
	for topic := range strings.SplitSeq(text, ",") {
		topic = strings.TrimSpace(topic)
		if i, found := slices.BinarySearch(topics, topic); !found {
			topics = slices.Insert(topics, i, topic)
		}
		if len(topics) > lane.MaxDeadLetterTopics {
			break
		}
	}
	return topics, lane.Options{DeadLetterTopics: topics}.Validate()
}

// Config returns the value of a [Writable] config, and whether an operator has set it.
func (g *Group) Config(name string) (value string, set bool) {
	switch name {
	case Force:
		return fmt.Sprint(g.Force), g.Force
	case Merge:
		return fmt.Sprint(g.Merge), g.Merge
	case NoBalance:
		return fmt.Sprint(g.NoBalance), g.NoBalance
	case DeadLetterTopics:
		return strings.Join(g.DeadLetterTopics, ","), len(g.DeadLetterTopics) > 0
	case ParkAfter:
		return fmt.Sprint(g.ParkAfter.Milliseconds()), g.ParkAfter != 0
	}
	if g.NoMergeByDefault { // tools compare the value with the one that they have set
		return lane.On.String(), !g.BySetting
	}
	return g.Mode, !g.BySetting
}
