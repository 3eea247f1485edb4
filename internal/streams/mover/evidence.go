package mover

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file has the refusals that follow from the keys in the topics. A declaration replaces missing evidence, and overrules none of these.

// fewKeys is the least number of keys or records from which a part of a topic allows a conclusion.
const fewKeys = 8

// readsOnlyInputs reports whether no repartition topic can feed a store. The classic protocol does not show that, but the store of an
// aggregation has all keys of the repartition topic with its name, which is purged.
func (c *classifier) readsOnlyInputs(t *Topic, f *fit) bool {
	return !slices.ContainsFunc(c.repartitions(t), func(r *Topic) bool {
		store := c.namesake(r)
		return t.subtopology != nil || store == nil || store == t || store.settings.deleted || !f.sketch.disjoint(&store.evidence.fits[KeyValue].sketch)
	})
}

// refuseContradicted refuses a kind if the records for which the entries were written are still there, and have other keys.
func (c *classifier) refuseContradicted(t *Topic, kind Kind) error {
	f := t.evidence.fits[kind]
	if t.repartition || t.size == 1 || t.sources.regular() && f.placementProves(t.before()) {
		return nil
	}
	if byTimes := t.bufferKind(); byTimes != "" && byTimes != kind && f.inSources.found == 0 {
		return fmt.Errorf("the store %s is not a %s store: by its keys it is a %s store, such as %s", t.stem, kind, byTimes, f.unknown.first)
	}
	for _, other := range t.kinds() {
		o := t.evidence.fits[other]
		timed := kind == KeyValue && t.settings.deleted && o.timed >= fewKeys && o.timed == t.evidence.values
		if f.inSources.found == 0 && o.possible() && (o.inSources.found > 0 || timed) {
			return fmt.Errorf("the store %s is not a %s store: its keys are those of a %s store, such as %s", t.stem, kind, other, f.unknown.first)
		}
	}
	sources, trace := t.sources, &f.inSources
	if c.readsOnlyInputs(t, f) {
		sources, trace = sources.inputs(), &f.inInputs
	}
	if err := c.refuseRespelt(t, f, trace.contradicts(sources)); err != nil {
		return err
	}
	if !trace.contradicts(sources) {
		return nil
	}
	var sides []string
	for _, s := range sources {
		sides = append(sides, s.show())
	}
	return fmt.Errorf("the store %s has other keys than its input, so its entries would go to other tasks than their records. No record has %s of its changelog, "+
		"while %s. Both need the same bytes, and no flag overrules that", t.stem, trace.example(), strings.Join(sides, ", and "))
}

// refuseRespelt compares the spellings of a store with those of each topic that its tasks may read.
func (c *classifier) refuseRespelt(t *Topic, f *fit, contradicted bool) error {
	if !t.mayMixSpellings() {
		return nil
	}
	for _, s := range t.sources {
		ofInput, ofStore, found := f.sketch.respelt(&s.sketch)
		if !found {
			continue
		}
		refusal := fmt.Errorf("the input %s and the store %s have equal keys with different bytes, such as %#q and %#q. One task gets both now, but they would go "+
			"to different tasks. The producers must write the bytes of the application's key serde", s.topic, t.stem, ofInput, ofStore)
		meet := contradicted || t.subtopology != nil || len(t.sources) == 1 || len(t.sources.inputs()) == 1 && c.readsOnlyInputs(t, f)
		switch {
		case meet:
			return refusal
		case !s.repartition && !slices.Contains(c.Unjoined, s.topic):
			return fmt.Errorf("%w. The classic protocol does not show whether the two meet: only if no record of that input reaches this store or a join with it, "+
				"except through a repartition topic, add --assume-unjoined %s", refusal, s.topic)
		}
	}
	return nil
}

// refuseDisjoint refuses the joins of one task whose sides share no key: nothing shows that they serialize their keys alike.
func (c *classifier) refuseDisjoint() (refusals []error) {
	if c.topology == nil {
		return c.refuseDisjointByAssignment()
	}
	for i := range c.topology.Subtopologies {
		sub := &c.topology.Subtopologies[i]
		if !slices.ContainsFunc(c.topics, func(t Topic) bool { return t.subtopology == sub && t.mayPartSpellings() }) {
			continue
		}
		for _, join := range sub.Copartitions {
			var names []string
			for _, n := range join.Sources {
				names = append(names, sub.Sources[n])
			}
			for _, n := range join.RepartitionSources {
				names = append(names, sub.RepartitionSources[n].Name)
			}
			if left, right := c.disjoint(names); left != nil {
				refusals = append(refusals, fmt.Errorf("the joined inputs %s and %s have no key in common: %s, and %s. Equal keys need the same bytes to reach the same task. "+
					"If they have them, repeat the command once a key has occurred in both", left.topic, right.topic, left.show(), right.show()))
			}
		}
	}
	return refusals
}

// refuseDisjointByAssignment is refuseDisjoint for a running classic application. Its assignments show which topics one task reads, but not
// whether it joins them.
func (c *classifier) refuseDisjointByAssignment() (refusals []error) {
	for i := range c.topics {
		t := &c.topics[i]
		if !t.mayPartSpellings() {
			continue
		}
		for _, source := range slices.Sorted(maps.Keys(t.evidence.fits[c.presumed(t)].fedBy)) {
			names := slices.DeleteFunc(c.readWith(source), func(name string) bool { return slices.Contains(c.Unjoined, name) || c.moving(name) == nil })
			if left, right := c.disjoint(names); left != nil {
				refusals = append(refusals, fmt.Errorf("the inputs %s and %s have no key in common, and one task reads both: %s, and %s. If it joins them, equal keys need "+
					"the same bytes. Only if it does not, add --assume-unjoined %[2]s", left.topic, right.topic, left.show(), right.show()))
			}
		}
	}
	return refusals
}

// readWith returns the topics of the classic sub-topology that reads this one, sorted; none if that is not known.
func (m *Move) readWith(topic string) []string {
	id, known := m.assigned[topic]
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.assigned)), func(name string) bool { return !known || m.assigned[name] != id })
}

// mayPartSpellings reports whether the topic is a changelog whose division could separate equal keys with different bytes.
func (t *Topic) mayPartSpellings() bool {
	return !t.repartition && t.size > t.before() && t.mayMixSpellings()
}

// disjoint returns two of these topics that no chain of common keys connects, or nil. It ignores those of which too little is left.
func (c *classifier) disjoint(names []string) (left, right *sample) {
	var rest samples
	for _, name := range names {
		if s := c.samples[name]; s != nil && (len(s.keys) >= fewKeys || len(s.keys) > 0 && s.whole()) {
			rest = append(rest, s)
		}
	}
	if len(rest) == 0 {
		return nil, nil
	}
	connected := samples{rest[0]}
	rest = rest[1:]
	for len(rest) > 0 {
		i := slices.IndexFunc(rest, func(s *sample) bool {
			return slices.ContainsFunc(connected, func(other *sample) bool { return c.shareKeys(s, other) })
		})
		if i < 0 {
			return connected[0], rest[0]
		}
		connected = append(connected, rest[i])
		rest = slices.Delete(rest, i, i+1)
	}
	return nil, nil
}

// shareKeys reports whether two topics have a key in common, or one store has keys of both. A table outlasts the records of its topic.
func (c *classifier) shareKeys(a, b *sample) bool {
	for i := range c.topics {
		for _, f := range c.topics[i].evidence.fits {
			if f.fedBy[a.topic] && f.fedBy[b.topic] {
				return true
			}
		}
	}
	for key := range a.keys {
		if _, ok := b.keys[key]; ok {
			return true
		}
	}
	return false
}
