package setting

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Value is a variable in the notation of flags, environment and file. It satisfies pflag.Value.
type Value interface {
	String() string
	// Set parses text. It leaves bounds to Check, which also covers variables that a program has filled.
	Set(text string) error
	Type() string
	// Check returns why the present value is out of bounds, or nil.
	Check() error
}

// number is a whole number of a unit, as Kafka's settings are.
type number[T ~int | ~int64] struct {
	v           *T
	unit        T
	least, most int64 // in units, inclusive
	base        int   // the base for strconv.ParseInt
	unitName    string
}

// unbounded is the upper bound of a number that has none.
const unbounded = math.MaxInt64

// Millis is a duration in milliseconds, from least to the largest of Kafka's int.
func Millis(d *time.Duration, least int64) Value {
	return &number[time.Duration]{v: d, unit: time.Millisecond, least: least, most: math.MaxInt32, base: 10, unitName: " milliseconds"}
}

func minutes(d *time.Duration, least int64) Value {
	return &number[time.Duration]{v: d, unit: time.Minute, least: least, most: unbounded, base: 10, unitName: " minutes"}
}

func count(n *int, least, most int64) Value {
	return &number[int]{v: n, unit: 1, least: least, most: most}
}

func (n *number[T]) Type() string   { return "int" }
func (n *number[T]) String() string { return strconv.FormatInt(int64(*n.v/n.unit), 10) }

func (n *number[T]) Set(text string) error {
	units, err := strconv.ParseInt(text, n.base, 64)
	v := T(units) * n.unit
	switch {
	case errors.Is(err, strconv.ErrRange) || int64(v/n.unit) != units:
		return errors.New("the value is out of range")
	case err != nil && n.unitName != "":
		return errors.New("must be a whole number; the unit is part of the setting's name")
	case err != nil:
		return errors.New("must be a whole number")
	}
	*n.v = v
	return nil
}

func (n *number[T]) Check() error {
	switch units := int64(*n.v / n.unit); {
	case units >= n.least && units <= n.most:
		return nil
	case n.most == unbounded:
		return fmt.Errorf("must be at least %d", n.least)
	default:
		return fmt.Errorf("%d is not between %d and %d%s", units, n.least, n.most, n.unitName)
	}
}

// choice is one of a few values, each written as a word.
type choice[T comparable] struct {
	v      *T
	values []T
	words  []string // parallel to values
}

// Word is one of at least two words.
func Word[T ~string](v *T, values ...T) Value {
	c := &choice[T]{v: v, values: values}
	for _, value := range values {
		c.words = append(c.words, string(value))
	}
	return c
}

func either(v *bool, no, yes string) Value {
	return &choice[bool]{v, []bool{false, true}, []string{no, yes}}
}

func (c *choice[T]) Type() string { return "word" }

func (c *choice[T]) String() string {
	if i := slices.Index(c.values, *c.v); i >= 0 {
		return c.words[i]
	}
	return fmt.Sprint(*c.v)
}

func (c *choice[T]) Set(text string) error {
	i := slices.Index(c.words, text)
	if i < 0 {
		return c.refusal()
	}
	*c.v = c.values[i]
	return nil
}

func (c *choice[T]) Check() error {
	if !slices.Contains(c.values, *c.v) {
		return c.refusal()
	}
	return nil
}

func (c *choice[T]) refusal() error {
	last := len(c.words) - 1
	return fmt.Errorf("must be %s or %s", strings.Join(c.words[:last], ", "), c.words[last])
}
