package mover

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/streams/mover/evidence"
)

// readsOnlyInputs reports whether no repartition topic can feed a store. The classic protocol does not show that, but the store of an
// aggregation has all keys of the repartition topic with its name, which is purged.
func (c *classifier) readsOnlyInputs(t *Topic, f *evidence.Fit) bool {
	return !slices.ContainsFunc(c.repartitions(t), func(r *Topic) bool {
		store := c.namesake(r)
		return t.hasKnownTasks() || store == nil || store == t || store.settings.deleted || !f.Sketch.Disjoint(&store.evidence.Fits[KeyValue].Sketch)
	})
}

// refuseContradicted refuses a kind if the records for which the entries were written are still there, and have other keys.
func (c *classifier) refuseContradicted(t *Topic, kind Kind) error {
	f := t.evidence.Fits[kind]
	if t.repartition || t.size == 1 || t.sources.Regular() && f.PlacementProves(t.before()) {
		return nil
	}
	if byTimes := t.bufferKind(); byTimes != "" && byTimes != kind && f.InSources.Found == 0 {
		return fmt.Errorf("the store %s is not a %s store: by its keys it is a %s store, such as %s", t.stem, kind, byTimes, f.Unknown.First)
	}
	for _, other := range t.kinds() {
		o := t.evidence.Fits[other]
		timed := kind == KeyValue && t.settings.deleted && o.Timed >= evidence.FewKeys && o.Timed == t.evidence.Values
		if f.InSources.Found == 0 && o.Possible() && (o.InSources.Found > 0 || timed) {
			return fmt.Errorf("the store %s is not a %s store: its keys are those of a %s store, such as %s", t.stem, kind, other, f.Unknown.First)
		}
	}
	sources, trace := t.sources, &f.InSources
	if c.readsOnlyInputs(t, f) {
		sources, trace = sources.Inputs(), &f.InInputs
	}
	if err := c.refuseRespelt(t, f, trace.Contradicts(sources)); err != nil {
		return err
	}
	if !trace.Contradicts(sources) {
		return nil
	}
	var sides []string
	for _, s := range sources {
		sides = append(sides, s.Show())
	}
	return fmt.Errorf("the store %s has other keys than its input, so its entries would go to other tasks than their records. No record has %s of its changelog, "+
		"while %s. Both need the same bytes, and no flag overrules that%s", t.stem, trace.Example(), strings.Join(sides, ", and "), t.ownKeysHint())
}

// refuseRespelt compares the spellings of a store with those of each topic that its tasks may read.
func (c *classifier) refuseRespelt(t *Topic, f *evidence.Fit, contradicted bool) error {
	if !t.mayMixSpellings() {
		return nil
	}
	for _, s := range t.sources {
		ofInput, ofStore, found := f.Sketch.Respelt(&s.Sketch)
		if !found {
			continue
		}
		refusal := fmt.Errorf("the input %s and the store %s have equal keys with different bytes, such as %#q and %#q. One task gets both now, but they would go "+
			"to different tasks. The producers must write the bytes of the application's key serde", s.Topic, t.stem, ofInput, ofStore)
		meet := contradicted || t.hasKnownTasks() || t.inPlace() || len(t.sources) == 1 || len(t.sources.Inputs()) == 1 && c.readsOnlyInputs(t, f)
		switch {
		case meet:
			return refusal
		case !s.Repartition && !slices.Contains(c.Unjoined, s.Topic):
			return fmt.Errorf("%w. The classic protocol does not show whether the two meet: only if no record of that input reaches this store or a join with it, "+
				"except through a repartition topic, add --assume-unjoined %s", refusal, s.Topic)
		}
	}
	return nil
}

// refuseDisjoint refuses the joins of one task whose sides share no key: nothing shows that they serialize their keys alike.
func (c *classifier) refuseDisjoint() (refusals []error) {
	if c.topology == nil {
		return c.refuseDisjointByDescription()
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
				refusals = append(refusals, errDisjoint(left, right))
			}
		}
	}
	return refusals
}

// refuseDisjointByDescription is refuseDisjoint for a classic application, whose joins show as stores that several nodes use.
func (c *classifier) refuseDisjointByDescription() (refusals []error) {
	for i := range c.topics {
		if t := &c.topics[i]; t.meeting != nil && c.described.Shared(t.stem) && t.mayPartSpellings() {
			if left, right := c.disjoint(t.meeting); left != nil {
				refusals = append(refusals, errDisjoint(left, right))
			}
		}
	}
	return refusals
}

func errDisjoint(left, right *evidence.Sample) error {
	return unlessKept(fmt.Errorf("the joined inputs %s and %s have no key in common: %s, and %s. Equal keys need the same bytes to reach the same task. "+
		"If they have them, repeat the command once a key has occurred in both", left.Topic, right.Topic, left.Show(), right.Show()), left.Topic)
}

// mayPartSpellings reports whether the topic is a changelog whose division could separate equal keys with different bytes.
func (t *Topic) mayPartSpellings() bool {
	return !t.repartition && t.size > t.before() && t.mayMixSpellings()
}

// disjoint returns two of these topics that no chain of common keys connects, or nil. It ignores those of which too little is left.
func (c *classifier) disjoint(names []string) (left, right *evidence.Sample) {
	var rest evidence.Samples
	for _, name := range names {
		if s := c.samples[name]; s != nil && (len(s.Keys) >= evidence.FewKeys || len(s.Keys) > 0 && s.Whole()) {
			rest = append(rest, s)
		}
	}
	if len(rest) == 0 {
		return nil, nil
	}
	connected := evidence.Samples{rest[0]}
	rest = rest[1:]
	for len(rest) > 0 {
		i := slices.IndexFunc(rest, func(s *evidence.Sample) bool {
			return slices.ContainsFunc(connected, func(other *evidence.Sample) bool { return c.shareKeys(s, other) })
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
func (c *classifier) shareKeys(a, b *evidence.Sample) bool {
	for i := range c.topics {
		for _, f := range c.topics[i].evidence.Fits {
			if f.FedBy[a.Topic] && f.FedBy[b.Topic] {
				return true
			}
		}
	}
	for key := range a.Keys {
		if _, ok := b.Keys[key]; ok {
			return true
		}
	}
	return false
}
