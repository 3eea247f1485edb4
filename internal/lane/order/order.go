// Package order says which records of a partition must stay in order, by giving each record a slot. Records with the same slot are always
// in the same lane.
//
// For example, under the rule header:invoice two records with the header invoice=17 have one slot, whatever their keys. The slots of each
// rule are part of the stored format (docs/internals/format.md), since a group's progress is stored by slot.
package order

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/coordinatord/coordinatord/keyrange"
)

// By names the part of a record that a [Rule] orders by. Its values are stored.
type By uint8

// The choices.
const (
	Key By = iota
	Header
	None
)

// MaxHeaderBytes bounds the name of a header.
const MaxHeaderBytes = 255

// Rule maps records to slots. The zero Rule is that of workers and of [keyrange.Slot]: it orders by key, and spreads the records without one.
type Rule struct {
	By     By
	Header string // the name, with By Header
	// Together keeps the records that lack the key or header in order among themselves. It is false with None.
	Together bool
}

// Default is the rule of lanes for which an operator has chosen nothing.
var Default = Rule{Together: true}

// Parse returns the rule for a value of --order-by, in which "" means key. With spread, records that lack the key or header have no order.
func Parse(by string, spread bool) (Rule, error) {
	name, isHeader := strings.CutPrefix(by, "header:")
	switch {
	case by == "" || by == "key":
		return Rule{Together: !spread}, nil
	case by == "none":
		return Rule{By: None}, nil
	case !isHeader:
		return Rule{}, fmt.Errorf("%.250q is no order: it must be key, header:NAME or none", by)
	case name == "" || len(name) > MaxHeaderBytes || !utf8.ValidString(name):
		return Rule{}, fmt.Errorf("the name after header: must be 1 to %d bytes of UTF-8", MaxHeaderBytes)
	}
	return Rule{By: Header, Header: name, Together: !spread}, nil
}

// OrderBy returns the rule's value of --order-by.
func (r Rule) OrderBy() string {
	switch r.By {
	case Header:
		return "header:" + r.Header
	case None:
		return "none"
	case Key:
	}
	return "key"
}

// spreadPrefix comes first in the text of a rule, since a header's name may end in anything.
const spreadPrefix = "spread,"

// String returns a text such as "key", "spread,key" or "header:invoice".
func (r Rule) String() string {
	if r.By != None && !r.Together {
		return spreadPrefix + r.OrderBy()
	}
	return r.OrderBy()
}

// MarshalText returns [Rule.String].
func (r Rule) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText reads [Rule.String].
func (r *Rule) UnmarshalText(text []byte) (err error) {
	by, spread := strings.CutPrefix(string(text), spreadPrefix)
	*r, err = Parse(by, spread)
	if err == nil && r.String() != string(text) {
		return errors.New("the order is not spelt as the daemon spells it")
	}
	return err
}

// Value returns what the rule orders a record by; nil if the record lacks it, and under None. header returns the value of the record's last
// header with a name, or nil.
func (r Rule) Value(key []byte, header func(name string) []byte) []byte {
	switch r.By {
	case Header:
		return header(r.Header)
	case None:
		return nil
	case Key:
	}
	return key
}

// goldenRatio is 2³² divided by the golden ratio. Its multiples fill any range of slots evenly, also if only every second offset has a
// record, as between transaction markers. It is odd, so a slot has one offset in 2³².
const goldenRatio = 0x9e3779b9

// togetherSlot is that of the records which lack the key or header. It is arbitrary, but not that of the empty key, which is a key.
const togetherSlot = 0xe0e0e0e0

// Slot returns the slot of a record with a [Rule.Value].
func (r Rule) Slot(value []byte, offset int64) uint32 {
	switch {
	case r.By == None:
		return uint32(offset) * goldenRatio
	case value == nil && r.Together:
		return togetherSlot
	}
	return keyrange.Slot(value, offset)
}

// Spreads reports whether the slot of a record with a [Rule.Value] depends on its offset, so that no other record waits for it.
func (r Rule) Spreads(value []byte) bool { return r.By == None || value == nil && !r.Together }

// SameValues reports whether two rules give the same slots to all records that have the key or header.
func (r Rule) SameValues(o Rule) bool { return r.By == o.By && r.Header == o.Header }

// OnlySpreads reports whether the next rule differs from this one only in that it spreads the records which lack the key or header.
func (r Rule) OnlySpreads(next Rule) bool { return r.SameValues(next) && r.Together && !next.Together }

// Clone returns a rule that shares no memory with a request or a record.
func (r Rule) Clone() Rule {
	r.Header = strings.Clone(r.Header)
	return r
}
