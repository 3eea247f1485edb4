package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/streams/description"
	"github.com/coordinatord/coordinatord/internal/streams/fkjoin"
	"github.com/coordinatord/coordinatord/internal/streams/mover/evidence"
	"github.com/coordinatord/coordinatord/internal/streams/release"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
)

// With the present factor, the command checks a release: one that waits, one that runs unchecked, or one that is yet to be deployed. It asks
// what a scaling asks, but only about the traits that the record lacks, and then stores those. The release may have no topics of its own yet,
// so the evidence is its description and the keys of its sources.

// ReleaseReport describes the check of a release.
type ReleaseReport struct {
	// Additions are those to the releases that were checked before.
	Additions []string `json:"additions"`
}

// A releaseCheck is the check of one description.
type releaseCheck struct {
	*Scaling
	next    *scale.App // the record, with the sources that this command keeps
	checked scale.Traits
	passed  []scale.Trait // besides those of the description
}

// scaledReleases returns what the record knows of releases after a scaling, which has checked all of the present one.
func (s *Scaling) scaledReleases() scale.Releases {
	if !s.KnowsUndo {
		return scale.Releases{}
	}
	d := s.move.described
	traits := release.OfDescription(s.name, d)
	for i := range d.Subtopologies {
		for _, store := range d.Subtopologies[i].Stores() {
			traits = traits.With(release.WindowsOf(s.name, release.Changelog(s.name, store), d.Subtopologies[i].Inputs()))
		}
	}
	if s.move.topology != nil {
		traits = traits.With(release.OfStreamsGroup(s.wanted, s.move.topology, nil).Traits...)
	}
	if s.App != nil { // keep leaves such a store in tasks that are divided already
		traits = traits.With(s.App.Releases.Checked.Where(func(t scale.Trait) bool {
			return t.Kind == scale.Forgets && slices.Contains(unvouched(d.Stores(), s.request.Vouched.Lost), t.Name)
		})...)
	}
	return scale.Releases{Checked: traits, Described: true}
}

// checkRelease sets the traits of the wanted record, or the refusals. inputs are those that the record is to have.
func (s *Scaling) checkRelease(ctx context.Context, inputs []scale.Input) error {
	waiting := s.Waiting.Where(func(t scale.Trait) bool { return t.Kind != scale.Windows || !s.request.AcceptLate })
	if s.request.Description == nil && waiting == nil {
		return nil
	}
	if !s.KnowsUndo {
		return errors.New("a daemon is of v0.5.0, and cannot store the check of a release: upgrade all of them first")
	}
	if err := inOrder(ctx, s.awaitDescription, s.describeRelease); err != nil {
		return err
	}
	next, err := s.App.WithInputs(inputs, 0)
	if err != nil {
		return err
	}
	c := releaseCheck{Scaling: s, next: next, checked: s.App.Releases.Checked}
	if err := c.examine(ctx); err != nil {
		return err
	}
	traits := release.OfDescription(s.name, s.move.described)
	s.additions = traits.Beyond(c.checked)
	traits = traits.With(c.passed...)
	for _, t := range waiting { // only the streams protocol shows a join of processors without a common store
		if t.Kind == scale.Joins && traits.Covers(scale.Trait{Kind: scale.Merges, Topics: t.Topics}) {
			traits = traits.With(t)
		}
	}
	if s.refusals == nil && waiting != nil && traits.Beyond(c.checked) == nil {
		s.refusals.add(fmt.Errorf("the description lacks what the waiting release adds: %s. Take it from an instance of that release, and add --topology FILE", waiting))
	}
	r := s.App.Releases.Checking(traits)
	r.Described = true
	r.Unchecked = r.Unchecked.Beyond(traits).Where(func(t scale.Trait) bool { return len(unvouched([]string{t.Name}, s.request.Vouched.Removed)) > 0 })
	s.wanted.Releases = r
	return errors.Join(s.refusals...)
}

// describeRelease prefers the file, since the release need not run yet.
func (s *Scaling) describeRelease(ctx context.Context) error {
	if s.request.Description != nil {
		s.sent = nil
	}
	if err := s.useDescription(); err != nil {
		return err
	}
	inputs := s.move.described.Inputs()
	if !slices.ContainsFunc(inputs, func(name string) bool { return s.App.Input(name) != nil || slices.Contains(s.Inputs, name) }) {
		return fmt.Errorf("the description is that of another application: it reads %s, and this one reads %s",
			strings.Join(inputs, ", "), strings.Join(sourcesOf(s.App), ", "))
	}
	return s.refuseInputs(ctx, s.sourcesAmong(inputs))
}

func (s *Scaling) sourcesAmong(inputs []string) []string {
	return slices.DeleteFunc(slices.Clone(inputs), func(name string) bool { return scale.IsRepartitionTopic(s.name, name) })
}

// examine adds the refusals of each sub-topology. Its error says that it could not read the evidence.
func (c *releaseCheck) examine(ctx context.Context) (err error) {
	c.move.Committed, err = c.TaskOffsets(ctx, c.App)
	if err != nil {
		return err
	}
	c.classifier = c.move.classifier(c.client, nil)
	for i := range c.move.described.Subtopologies {
		sub := &c.move.described.Subtopologies[i]
		if err := c.examineWindows(ctx, sub); err != nil {
			return err
		}
		c.refusals.add(c.refuseUneven(sub))
		c.passed = append(c.passed, release.Unlogged(c.next, sub, c.details.Has)...)
		if c.next.KeepsWhole(sub.Inputs()) {
			continue
		}
		processors := release.Processors(sub)
		isKnown := func(name string) bool { return c.checked.Covers(processors[name]) }
		isWritten := func(name string) bool {
			return c.checked.Covers(scale.Trait{Kind: scale.Writes, Name: name, Topics: sub.Inputs()})
		}
		c.refusals.add(c.refuseProcessors(sub, slices.DeleteFunc(sub.Unknown(), isKnown)), c.refuseOwnInputs(slices.DeleteFunc(sub.Inputs(), isWritten)))
		for _, store := range sub.Stores() {
			if err := c.examineJoin(ctx, sub, store); err != nil {
				return err
			}
		}
	}
	return nil
}

// refuseUneven demands that a sub-topology is kept or divided as a whole. Only with the streams protocol does a new source follow the others.
func (c *releaseCheck) refuseUneven(sub *description.Subtopology) error {
	inputs := sub.Inputs()
	kept := slices.IndexFunc(inputs, func(name string) bool { return c.next.KeepsWhole([]string{name}) })
	if kept < 0 {
		return nil
	}
	var all []error
	for _, name := range inputs {
		switch in := c.next.Input(name); {
		case in != nil && c.next.Divided(name) != nil && in.Tasks(c.next.Factor) != c.next.TasksOf(inputs[kept]):
			all = append(all, fmt.Errorf("the sub-topology %s reads %s, which is kept, and %s, which is divided, so equal keys would not meet. "+
				"Pass one of them through a new topic of your own", sub.ID, inputs[kept], name))
		case in == nil && c.move.topology == nil && !scale.IsRepartitionTopic(c.name, name):
			all = append(all, missingFlag("--input="+name+"=keep", "the new source %s is read with %s, which is kept. Add --input %[1]s=keep", name, inputs[kept]))
		}
	}
	return errors.Join(all...)
}

// examineWindows asks about each new store that gets the records of multiplied tasks through a topic. Only its changelog shows whether it has
// windows. A false declaration does no harm, since the daemons see that changelog before it is created.
func (c *releaseCheck) examineWindows(ctx context.Context, sub *description.Subtopology) error {
	d := c.move.described
	isNew := func(topic string) bool { return !c.checked.Covers(scale.Trait{Kind: scale.Reads, Name: topic}) }
	for _, store := range sub.Stores() {
		name := release.Changelog(c.name, store)
		trait, through := release.WindowsOf(c.name, name, sub.Inputs()), release.LateThrough(c.next, d, store)
		if c.checked.Covers(trait) && !slices.ContainsFunc(d.Before(store), isNew) {
			continue
		}
		harmless := through == "" || c.request.AcceptLate || c.App.AcceptsLate
		windowed := slices.ContainsFunc(c.Waiting, func(t scale.Trait) bool { return t.Kind == scale.Windows && t.Name == name })
		if !harmless && c.details.Has(name) {
			log := []Topic{{Name: name}}
			if err := retry(ctx, func() error { return configure(ctx, c.admin, log) }); err != nil {
				return err
			}
			windowed = log[0].settings.deleted || log[0].compactionLag() >= additionalRetention
			harmless = !windowed
		}
		switch declared := c.move.Stores[store]; {
		case harmless:
			c.passed = append(c.passed, trait)
		case windowed || declared != "" && declared != KeyValue:
			c.refusals.add(c.orKeep(errLate(store, through, ""), d.Upstream(through)))
		case declared == "" && sub.MayHaveWindows(store):
			c.refusals.add(missingFlag("--store="+store+"=key-value", "the records of the new store %s come through %s, and a description does not show whether it has "+
				"windows, which would drop records of a backlog as late. If it has none, add --store %[1]s=key-value, and otherwise --store %[1]s=window", store, through))
		}
	}
	return nil
}

// orKeep adds the flags to a refusal that ends if some topics keep their tasks, unless one of them is divided already.
func (c *releaseCheck) orKeep(refusal error, topics []string) error {
	var flags []string
	for _, name := range c.sourcesAmong(topics) {
		if c.next.Input(name) == nil {
			flags = append(flags, "--input="+name+"=keep")
		}
	}
	if flags == nil || slices.ContainsFunc(topics, func(name string) bool { return c.next.Divided(name) != nil }) {
		return refusal
	}
	return fmt.Errorf("%w. To leave those tasks as on Kafka, add %s", refusal, spoken(flags))
}

// examineJoin compares the keys that meet in a store. On Kafka, equal keys with different bytes have met only in a source of one partition,
// or with another partitioner.
func (c *releaseCheck) examineJoin(ctx context.Context, sub *description.Subtopology, store string) error {
	topics := c.move.described.Meeting(store)
	if len(topics) < 2 || !c.move.described.Shared(store) || c.checked.Covers(scale.Trait{Kind: scale.Joins, Topics: topics}) {
		return nil
	}
	var samples evidence.Samples
	var doubtful []string
	for _, name := range c.sourcesAmong(topics) {
		v := cmp.Or(c.App.View(name), view.Whole(name, int32(len(c.details[name].Partitions))))
		s, err := c.classifier.sample(ctx, v, evidence.SampleOffsets)
		if err != nil {
			return fmt.Errorf("cannot read its input %s: %w", name, err)
		}
		samples = append(samples, s)
		if v.Partitions == 1 || len(s.Misplaced) > 0 {
			doubtful = append(doubtful, name)
		}
	}
	if doubtful == nil {
		return nil
	}
	if refusal := c.refuseKeys(samples); refusal != nil {
		c.refusals.add(c.orKeep(refusal, sub.Inputs()))
		return nil
	}
	if len(samples) == len(topics) && !slices.ContainsFunc(samples, func(s *evidence.Sample) bool { return len(s.Keys) < evidence.FewKeys }) {
		return nil // they have keys in common
	}
	for _, name := range doubtful {
		if c.request.Inputs[name] == "" {
			c.refusals.add(c.orKeep(c.askForKeys(name, topics), sub.Inputs()))
		}
	}
	return nil
}

// refuseKeys reports evidence against a join, which no flag overrules.
func (c *releaseCheck) refuseKeys(samples evidence.Samples) error {
	var names []string
	for _, left := range samples {
		names = append(names, left.Topic)
		for _, right := range samples {
			if ofRight, ofLeft, found := left.Sketch.Respelt(&right.Sketch); found && left != right {
				return fmt.Errorf("the joined inputs %s and %s have equal keys with different bytes, such as %#q and %#q, which would go to different tasks. "+
					"Put a repartition() behind the one whose producers do not write the bytes of the application's key serde", left.Topic, right.Topic, ofLeft, ofRight)
			}
		}
	}
	if left, right := c.classifier.disjoint(names); left != nil {
		return errDisjoint(left, right)
	}
	return nil
}

func (c *releaseCheck) askForKeys(source string, joined []string) error {
	conditions := "its producers write the bytes of the application's key serde, and no StreamPartitioner imitates theirs"
	if c.move.topology == nil && slices.ContainsFunc(joined, fkjoin.IsRepartitionTopic) {
		conditions += ", and the join is an inner one or Kafka Streams is 4.1 or later (KAFKA-18713)"
	}
	return missingWord("--input="+source+"=resize", "no keys show yet whether the records of %s would reach the tasks of their partners in the join of %s. "+
		"If %s, add --input %[1]s=resize", source, strings.Join(joined, " and "), conditions)
}

// reportRelease returns nil unless a release was checked.
func (s *Scaling) reportRelease() *ReleaseReport {
	if s.Begins() || s.move.described == nil {
		return nil
	}
	r := &ReleaseReport{Additions: []string{}}
	for _, t := range s.additions {
		if t.Kind != scale.Merges || !s.additions.Covers(scale.Trait{Kind: scale.Joins, Topics: t.Topics}) {
			r.Additions = append(r.Additions, t.String())
		}
	}
	return r
}

// releaseWarnings names what is still unchecked after a command with the present factor.
func (s *Scaling) releaseWarnings() []string {
	switch unchecked := s.wanted.Releases.Unchecked; {
	case unchecked == nil:
		return []string{}
	case s.move.described == nil:
		return []string{fmt.Sprintf("A release has added %s. To check it, add --topology FILE.", unchecked)}
	default:
		return []string{fmt.Sprintf("The description lacks %s, so the alert stays. If a release that has gone has left such a topic, add --assume-removed TOPIC.", unchecked)}
	}
}
