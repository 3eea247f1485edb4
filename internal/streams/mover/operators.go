package mover

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Two stores of the DSL hold results back, and have layouts of their own: the buffer of suppress(), and the store in which a left or
// outer join of streams keeps the records without a partner. A generated name identifies them. A given name needs fitting entries too.

const (
	generatedBuffer, bufferSuffix       = "KTABLE-SUPPRESS" + stateStore, "-store"
	generatedOuterJoin, outerJoinSuffix = "KSTREAM-OUTERSHARED-", "-shared-join-store"
)

var (
	ordinaryKinds = []Kind{KeyValue, Window, Session}
	bufferKinds   = []Kind{KeyValue, SuppressedWindow, Session}
)

// kindsByName returns the kinds for which evidence is gathered.
func (t *Topic) kindsByName() []Kind {
	kinds := slices.Clone(ordinaryKinds)
	switch {
	case t.repartition:
	case strings.Contains(t.stem, generatedOuterJoin), strings.HasSuffix(t.stem, outerJoinSuffix):
		return append(kinds, OuterJoin)
	case strings.Contains(t.stem, generatedBuffer), strings.HasSuffix(t.stem, bufferSuffix):
		return append(kinds, SuppressedWindow)
	}
	return kinds
}

// kinds returns those that a topic can have, once it is examined.
func (t *Topic) kinds() []Kind {
	switch {
	case t.isBuffer():
		return bufferKinds
	case t.isOuterJoin():
		return []Kind{OuterJoin}
	case t.evidence.values == 0: // the tombstones of a buffer have no header
		return t.evidence.kinds
	}
	return ordinaryKinds
}

func (t *Topic) isBuffer() bool {
	s := t.evidence
	return s != nil && slices.Contains(s.kinds, SuppressedWindow) && (strings.Contains(t.stem, generatedBuffer) || s.values > 0 && s.buffered == s.values)
}

func (t *Topic) isOuterJoin() bool {
	s := t.evidence
	return s != nil && slices.Contains(s.kinds, OuterJoin) && (strings.Contains(t.stem, generatedOuterJoin) || s.fits[OuterJoin].malformed.n == 0)
}

// holdsResults reports whether a store of this kind is one of the two. Their timestamps say nothing about their keys: a buffer writes the
// clock's time, and a join deletes an entry at the time of whichever record closes its window.
func (t *Topic) holdsResults(kind Kind) bool {
	return t.isBuffer() || kind == SuppressedWindow || kind == OuterJoin
}

// noTimestamp is the timestamp of no input record.
const noTimestamp = math.MinInt64

// addedHeader matches the headers that dsl.store.format=headers and tracing agents add to the records of a buffer.
var addedHeader = regexp.MustCompile(`(?i)^(vh\.|traceparent|tracestate|baggage|b3|x-b3-|x-datadog-|dd-pathway|elasticapm|newrelic|uber-trace)`)

// bufferTime returns the event time from which a buffer counts the delay of an entry; false if the record is no such entry. The header v
// has the version of the format. Ordinary stores may have it with 0, and the application's own headers.
func bufferTime(r *kgo.Record) (int64, bool) {
	h := r.Headers
	if len(r.Value) < 8 || len(h) == 0 || h[0].Key != "v" || len(h[0].Value) != 1 ||
		slices.ContainsFunc(h[1:], func(h kgo.RecordHeader) bool { return !addedHeader.MatchString(h.Key) }) {
		return 0, false
	}
	switch h[0].Value[0] {
	case 1:
		return int64(binary.BigEndian.Uint64(r.Value)), true
	case 2, 3:
		return int64(binary.BigEndian.Uint64(r.Value[len(r.Value)-8:])), true
	}
	return 0, false
}

// bufferKind returns the kind that the times in a buffer's keys point to; "" for another store, or without entries. The key of a session
// also fits the other two kinds, so the longest suffix decides.
func (t *Topic) bufferKind() Kind {
	if !t.isBuffer() || t.evidence.values == 0 {
		return ""
	}
	for _, kind := range []Kind{Session, SuppressedWindow} {
		if t.evidence.fits[kind].timed == t.evidence.values && !t.evidence.followsTable {
			return kind
		}
	}
	return KeyValue
}

// followsTable reports whether a table has the whole keys of a buffer, and no windows can feed it. Their times are then part of the record keys.
func (c *classifier) followsTable(t *Topic) bool {
	has := func(kind, inBuffer Kind, certain bool) bool {
		return slices.ContainsFunc(c.topics, func(o Topic) bool {
			own, other := &t.evidence.fits[inBuffer].sketch, &o.evidence.fits[kind].sketch
			return !o.repartition && !o.isBuffer() && o.subtopology == t.subtopology && c.presumed(&o) == kind && len(own.keys) > 0 && !own.disjoint(other) &&
				(!certain || len(other.keys) > 0 && slices.ContainsFunc(slices.Collect(maps.Keys(own.keys)), other.keeps))
		})
	}
	return has(KeyValue, KeyValue, true) && !has(Window, SuppressedWindow, false) && !has(Session, Session, false)
}

// kindChoices completes the flag --store NAME in a message.
func (t *Topic) kindChoices() string {
	switch {
	case t.isOuterJoin():
		return "=outer-join"
	case t.isBuffer():
		return "=key-value, =suppressed-window or =session"
	}
	return "=key-value, =window or =session"
}

// operatorWarnings tells what a scaling changes for the two stores.
func (s *Scaling) operatorWarnings() (warnings []string) {
	for _, t := range s.stores() {
		switch {
		case t.isBuffer():
			warnings = append(warnings, fmt.Sprintf("The limits of the buffer %s (maxRecords, maxBytes) count for each task, so it can take %d times the memory, "+
				"and is full later. A task without new records emits nothing from it.", t.stem, t.size/t.before()))
		case t.isOuterJoin():
			warnings = append(warnings, fmt.Sprintf("Each record that waits for a partner leaves a tombstone in %s, so run streams end-retention soon. "+
				"A task without new records emits none of those that wait.", t.Name))
		}
	}
	return warnings
}
