package laneconfig

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// Writable are the configs that operators can set.
var Writable = []string{Mode, Force, Merge, DeadLetterTopics, ParkAfter, NoBalance, OrderBy, Keyless, MaxRate, RetryAfter, SkipTo, MaxSkips}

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
	case OrderBy:
		u.OrderBy = text(value)
	case Keyless:
		u.KeylessSpread, err = ParseKeyless(text(value))
	case MaxRate:
		u.MaxRate, err = parseCount(value)
	case RetryAfter:
		u.RetryAfter, err = parseWaits(text(value))
	case SkipTo:
		u.SkipTo = text(value)
	case MaxSkips:
		u.MaxSkips, err = parseCount(value)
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
	switch err = cmp.Or(err, u.Validate()); {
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
	NoBalance: lane.FieldNoBalance, OrderBy: lane.FieldOrderBy, Keyless: lane.FieldKeyless, MaxRate: lane.FieldMaxRate,
	RetryAfter: lane.FieldRetryAfter, SkipTo: lane.FieldSkipTo, MaxSkips: lane.FieldMaxSkips,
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
	return time.Duration(millis) * time.Millisecond, nil
}

// text returns "" for a config that is deleted.
func text(value *string) string { return *cmp.Or(value, new("")) }

// ParseKeyless parses a value of [Keyless], and reports whether it is spread. The empty text means ordered.
func ParseKeyless(text string) (spread bool, err error) {
	if text != "" && text != "ordered" && text != "spread" {
		return false, errors.New("must be ordered or spread")
	}
	return text == "spread", nil
}

func parseCount(value *string) (int32, error) {
	n, err := strconv.ParseUint(*cmp.Or(value, new("0")), 10, 31)
	if err != nil {
		return 0, fmt.Errorf("must be a whole number from 0 to %d", math.MaxInt32)
	}
	return int32(n), nil
}

func parseWaits(text string) (waits []time.Duration, err error) {
	if text == "" {
		return nil, nil
	}
	for _, part := range strings.SplitN(text, ",", lane.MaxRetries+1) {
		millis, err := strconv.ParseInt(strings.TrimSpace(part), 10, 32)
		if err != nil {
			return nil, fmt.Errorf("must be up to %d numbers of milliseconds, with commas between them", lane.MaxRetries)
		}
		waits = append(waits, time.Duration(millis)*time.Millisecond)
	}
	return waits, nil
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
	case OrderBy:
		return g.OrderBy, g.OrderBy != ""
	case Keyless:
		if g.KeylessSpread {
			return "spread", true
		}
		return "ordered", false
	case MaxRate:
		return fmt.Sprint(g.MaxRate), g.MaxRate != 0
	case RetryAfter:
		millis := make([]string, len(g.RetryAfter))
		for i, wait := range g.RetryAfter {
			millis[i] = fmt.Sprint(wait.Milliseconds())
		}
		return strings.Join(millis, ","), len(millis) > 0
	case SkipTo:
		return g.SkipTo, g.SkipTo != ""
	case MaxSkips:
		return fmt.Sprint(g.MaxSkips), g.MaxSkips != 0
	}
	if g.NoMergeByDefault { // tools compare the value with the one that they have set
		return lane.On.String(), !g.BySetting
	}
	return g.Mode, !g.BySetting
}
