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
	// unwindowed are the changelogs whose settings show no windows. An earlier check may have allowed for some, before they existed.
	unwindowed []string
}

// scaledReleases returns what the record knows of releases after a scaling, which has checked all of the present one.
func (s *Scaling) scaledReleases() scale.Releases {
	if !s.KnowsUndo {
		return scale.Releases{}
	}
	d := s.move.described
	traits := release.OfDescription(s.name, d)
	topics := slices.Concat(s.topics, s.kept)
	after := s.wanted.Clone() // with the former factor, a kept source would count as multiplied
	after.Factor = s.request.Factor
	var remaining []string // the stores that may keep their entries
	for i := range d.Subtopologies {
		sub := &d.Subtopologies[i]
		for _, store := range sub.Stores() {
			traits = traits.With(release.DividedSinks(after, d, store)...)
			if t := find(topics, release.Changelog(s.name, store)); t != nil && t.showsWindows() {
				traits = traits.With(release.WindowsOf(s.name, t.Name, sub.Inputs()))
			}
		}
		for _, store := range s.unlogged(sub) {
			if sub.MayHaveWindows(store) {
				traits = traits.With(release.Hidden(d, store))
			}
		}
		if part := s.partOf(sub); part != nil && part.Kept {
			remaining = append(remaining, sub.Stores()...)
		} else {
			remaining = append(remaining, unvouched(sub.Stores(), s.request.Vouched.Lost)...)
		}
	}
	if s.move.topology != nil {
		traits = traits.With(release.OfStreamsGroup(s.wanted, s.move.topology, nil, nil).Traits...)
	}
	if s.App != nil { // keep leaves such a store in tasks that are divided already
		traits = traits.With(s.App.Releases.Checked.Where(func(t scale.Trait) bool {
			return t.Kind == scale.Forgets && slices.Contains(remaining, t.Name)
		})...)
	}
	return scale.Releases{Checked: traits, Described: true}
}

// showsWindows reports whether the daemons would take a changelog for that of windows, if the application created it again.
func (t *Topic) showsWindows() bool {
	return t.settings.deleted || t.compactionLag() > 0 || t.Kind == Window || t.Kind == Session
}

// checkRelease sets the traits of the wanted record, or the refusals. inputs are those that the record is to have.
func (s *Scaling) checkRelease(ctx context.Context, inputs []scale.Input) error {
	waiting := s.Waiting.Where(func(t scale.Trait) bool {
		return t.Kind != scale.Windows && t.Kind != scale.Hides || !s.request.AcceptLate
	})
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
	possible := func(t scale.Trait) bool { return t.Kind != scale.Windows || !slices.Contains(c.unwindowed, t.Name) }
	r.Checked, r.Described = r.Checked.Where(possible), true
	r.Unchecked = r.Unchecked.Beyond(traits).Where(possible).Where(func(t scale.Trait) bool { return len(unvouched([]string{t.Name}, s.request.Vouched.Removed)) > 0 })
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
		c.passed = append(c.passed, release.Unlogged(c.next, sub, c.details.Has, c.details.Has)...)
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
			if err := c.examineKeys(ctx, sub, store); err != nil {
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
// windows. The daemons see that changelog before it is created, and hold the release unless the record has its windows. So a false
// declaration does harm only if the store has no changelog, and an old store that gets windows is found only when its release waits.
func (c *releaseCheck) examineWindows(ctx context.Context, sub *description.Subtopology) error {
	d := c.move.described
	for _, store := range sub.Stores() {
		name := release.Changelog(c.name, store)
		trait, hidden, through := release.WindowsOf(c.name, name, sub.Inputs()), release.Hidden(d, store), release.LateThrough(c.next, d, store)
		windowed, hides := c.Waiting.Covers(scale.Trait{Kind: scale.Windows, Name: name}), c.Waiting.Covers(hidden)
		logged := c.details.Has(name) && !hides // otherwise an earlier release has left that changelog
		restored := c.move.topology != nil && release.RestoresFrom(c.move.topology, sub.MayRestoreFrom(store))
		known := !hides && (c.checked.Covers(trait) || !logged && (restored || c.checked.Covers(hidden)))
		c.passed = append(c.passed, release.DividedSinks(c.next, d, store)...)
		settled := known && !windowed && !c.getsNewRecords(store)
		if settled && (!logged || !c.App.IsNewChangelog(name)) { // the settings of a new changelog may disprove its windows
			continue
		}
		harmless := through == "" || c.request.AcceptLate || c.App.AcceptsLate
		if logged && !windowed {
			log := []Topic{{Name: name}}
			if err := retry(ctx, func() error { return configure(ctx, c.admin, log) }); err != nil {
				return err
			}
			if !log[0].showsWindows() {
				c.unwindowed = append(c.unwindowed, name)
				continue
			}
			windowed = log[0].settings.deleted || log[0].compactionLag() >= additionalRetention
			harmless = harmless || !windowed
		}
		switch declared := c.move.Stores[store]; {
		case settled:
		case harmless:
			if windowed || logged || sub.MayHaveWindows(store) || declared == Window || declared == Session { // see [scale.App.ProtectsWindows]
				c.passed = append(c.passed, trait)
			}
		case windowed || declared != "" && declared != KeyValue:
			c.refusals.add(c.orKeep(errLate(store, through, ""), d.Upstream(through)))
		case !sub.MayHaveWindows(store):
		case declared == KeyValue:
			c.passed = append(c.passed, hidden)
		default:
			c.refusals.add(missingWord("--store="+store+"=key-value", "the records of the new store %s come through %s, and a description does not show whether it has "+
				"windows, which would drop records of a backlog as late. If it has none, add --store %[1]s=key-value, and otherwise --store %[1]s=window", store, through))
		}
	}
	return nil
}

// getsNewRecords reports whether a new input, or a new sink of multiplied tasks to an input, lies before a store.
func (c *releaseCheck) getsNewRecords(store string) bool {
	d := c.move.described
	isNew := func(topic string) bool { return !c.checked.Covers(scale.Trait{Kind: scale.Reads, Name: topic}) }
	return slices.ContainsFunc(d.Before(store), isNew) || release.DividedSinks(c.next, d, store).Beyond(c.checked) != nil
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

// examineKeys compares the keys that meet in a store. On Kafka, equal keys with different bytes have met only in a source of one partition,
// or with another partitioner.
func (c *releaseCheck) examineKeys(ctx context.Context, sub *description.Subtopology, store string) error {
	topics := c.move.described.Meeting(store)
	known := scale.Trait{Kind: scale.Meets, Topics: topics}
	if !c.checked.Covers(scale.Trait{Kind: scale.Meets}) { // the record has adopted a release of v0.5.0 without its description
		known.Kind = scale.Joins
	}
	if c.checked.Covers(known) && !c.Waiting.Covers(scale.Trait{Kind: scale.Meets, Topics: topics}) {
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
			c.refusals.add(c.refuseMixed(s, sub))
		}
	}
	if doubtful == nil || len(topics) < 2 {
		return nil
	}
	refusal := refuseRespeltInputs(samples)
	left, right := c.classifier.disjoint(c.sourcesAmong(topics))
	if refusal == nil && left != nil && c.move.described.Shared(store) { // the sources of an aggregation need no common key
		refusal = errDisjoint(left, right)
	}
	if refusal != nil {
		c.refusals.add(c.orKeep(refusal, sub.Inputs()))
		return nil
	}
	if left == nil && len(samples) == len(topics) && !slices.ContainsFunc(samples, func(s *evidence.Sample) bool { return len(s.Keys) < evidence.FewKeys }) {
		return nil // they have keys in common
	}
	for _, name := range doubtful {
		if c.request.Inputs[name] == "" {
			c.refusals.add(c.orKeep(c.askForKeys(name, topics), sub.Inputs()))
		}
	}
	return nil
}

// refuseMixed asks about a source with one key in two forms. No store shows yet whether the application's serde takes them for equal.
func (c *releaseCheck) refuseMixed(s *evidence.Sample, sub *description.Subtopology) error {
	one, other, found := s.Sketch.Mixed()
	if !found || c.request.Inputs[s.Topic] != "" {
		return nil
	}
	return c.orKeep(missingWord("--input="+s.Topic+"=resize", "the input %s has equal keys with different bytes, such as %#q and %#q, which would reach a new store in "+
		"different tasks. Put a repartition() behind that source. Only if the application's key serde tells them apart, add --input %[1]s=resize", s.Topic, one, other), sub.Inputs())
}

// refuseRespeltInputs reports evidence that no flag overrules.
func refuseRespeltInputs(samples evidence.Samples) error {
	for _, left := range samples {
		for _, right := range samples {
			if ofRight, ofLeft, found := left.Sketch.Respelt(&right.Sketch); found && left != right {
				return fmt.Errorf("the inputs %s and %s meet in a store, and have equal keys with different bytes, such as %#q and %#q, which would go to different tasks. "+
					"Put a repartition() behind the one whose producers do not write the bytes of the application's key serde", left.Topic, right.Topic, ofLeft, ofRight)
			}
		}
	}
	return nil
}

func (c *releaseCheck) askForKeys(source string, joined []string) error {
	conditions := "its producers write the bytes of the application's key serde, and no StreamPartitioner imitates theirs"
	if c.move.topology == nil && slices.ContainsFunc(joined, fkjoin.IsRepartitionTopic) {
		conditions += ", and the join is an inner one or Kafka Streams is 4.1 or later (KAFKA-18713)"
	}
	return missingWord("--input="+source+"=resize", "no keys show yet whether the records of %s would reach the tasks of their partners in the join or merge of %s. "+
		"If %s, add --input %[1]s=resize", source, strings.Join(joined, " and "), conditions)
}

// reportRelease returns nil unless a release was checked.
func (s *Scaling) reportRelease() *ReleaseReport {
	if s.Begins() || s.move.described == nil {
		return nil
	}
	r := &ReleaseReport{Additions: []string{}}
	for _, t := range s.additions {
		joined := s.additions.Covers(scale.Trait{Kind: scale.Joins, Topics: t.Topics})
		if repeats := t.Kind == scale.Merges && joined || t.Kind == scale.Meets && (joined || len(t.Topics) < 2); !repeats {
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
