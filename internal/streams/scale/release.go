package scale

import (
	"fmt"
	"slices"
)

// A scaling checks the release that runs, and the record stores its traits. What a later release adds to them decides whether it runs.
// For example, a release joins the divided input orders with a new table. It adds the input, a store and the join. The join is risky,
// since equal keys with other bytes would now miss each other. So the release waits, until `streams scale` has compared those keys.
//
// The steps are:
//
//  1. The group sees a [Release]: package release derives it from a topology, a description or an assignment.
//  2. [App.Judge] finds its additions. If one is risky, the group gives out no tasks, lists no source and creates no changelog.
//  3. Otherwise the release runs, and the leader stores [App.Admit]. Without a description the additions are unchecked, and raise an alert.
//
// The invariants are:
//
//   - A release that adds nothing never waits. Traits are therefore kept for a rollback, until the next scaling.
//   - Only the command adds a risky trait to Checked, except that a record of v0.5.0 adopts what its application has had already.

// Releases is what a record knows of the application's releases. It needs cluster version 2.
type Releases struct {
	// Checked has the traits that the command has checked, or a description has proved safe. nil: v0.5.0 has made the record.
	Checked Traits `json:"checked,omitempty"`
	// Unchecked has those that run although nothing has shown the processors around them.
	Unchecked Traits `json:"unchecked,omitempty"`
	// Described says that Checked has all traits that only a description shows.
	Described bool `json:"described,omitempty"`
	// RefusedBy is the member that has asked for [App.Refused], as the leader of the generation RefusedIn.
	RefusedBy string `json:"refused_by,omitempty"`
	RefusedIn int32  `json:"refused_in,omitempty"`
}

// Equal reports whether all fields are the same.
func (r Releases) Equal(other Releases) bool {
	return r.Checked.Equal(other.Checked) && r.Unchecked.Equal(other.Unchecked) && r.Described == other.Described &&
		r.RefusedBy == other.RefusedBy && r.RefusedIn == other.RefusedIn
}

// IsZero reports whether v0.5.0 can store the record.
func (r Releases) IsZero() bool { return r.Equal(Releases{}) }

// Checking adds the traits of a release to Checked. Those of earlier releases stay while there is room.
func (r Releases) Checking(traits Traits) Releases {
	r.Checked = r.Checked.With(traits.Beyond(r.Checked)...)
	if r.Checked.size() > maxTraitBytes {
		r.Checked = traits
	}
	return r
}

// Release is what the daemon sees of the release that the members run.
type Release struct {
	Traits Traits
	// Risky are those of the traits that can give other results than Kafka does.
	Risky Traits
	// Described says that each member has sent its description.
	Described bool
	// Partial says that traits may be missing which the protocol shows later.
	Partial bool
	// Classic says that the protocol shows no stores, and does not tell a join from a merge.
	Classic bool
}

// Verdict is a release, compared with a record.
type Verdict struct {
	Release
	Added   Traits
	Waiting Traits // the risky ones among them
}

// Judge compares a release with the record. partitions returns 0 for a topic that Kafka lacks.
func (a *App) Judge(r Release, partitions func(topic string) int32) Verdict {
	known := a.Releases
	// A record of v0.5.0 has no traits, so all is old that has only old topics.
	isNew := func(topic string) bool {
		return known.Unchecked.Covers(Trait{Kind: Reads, Name: topic}) ||
			a.TasksOf(topic) == 0 && (!IsInternalTopic(a.Name, topic) || partitions(topic) == 0)
	}
	presumed := func(t Trait) bool {
		return known.Checked == nil && !t.onlyDescribed() && (t.Name == "" || !isNew(t.Name)) && !slices.ContainsFunc(t.Topics, isNew)
	}
	added := r.Traits.Beyond(known.Checked).Beyond(known.Unchecked).Where(func(t Trait) bool { return !presumed(t) })
	if !known.Described && !slices.ContainsFunc(added, func(t Trait) bool { return !t.onlyDescribed() }) {
		added = nil // it is the first description of a release that has run before
	}
	return Verdict{r, added, added.Where(r.Risky.Covers)}
}

func (t Trait) onlyDescribed() bool { return t.Kind >= Runs }

// Admit returns what the record knows once a release runs for which nothing waits.
func (a *App) Admit(v Verdict) Releases {
	r := a.Releases
	if !v.Described && v.Added != nil {
		r.Unchecked, r.Described = r.Unchecked.With(v.Added...), false
	}
	if v.Partial {
		return r
	}
	unseen := func(t Trait) bool { return v.Classic && (t.Kind == Stores || t.Kind == Windows) }
	r.Unchecked = r.Unchecked.Where(func(t Trait) bool { return v.Traits.Covers(t) || unseen(t) }) // the others were rolled back
	traits := v.Traits.Beyond(r.Unchecked)
	for _, t := range traits {
		if r.Checked == nil && v.Classic && t.Kind == Merges { // the streams protocol may show it as a join later
			traits = traits.With(Trait{Kind: Joins, Topics: t.Topics})
		}
	}
	r.Described = r.Described || v.Described
	return r.Checking(traits)
}

// KeepsWhole reports whether the tasks that read these topics are those that Kafka would have.
func (a *App) KeepsWhole(topics []string) bool {
	whole := func(topic string) bool { in := a.Input(topic); return in != nil && in.Kept == 1 }
	return slices.ContainsFunc(topics, whole) && !slices.ContainsFunc(topics, func(topic string) bool { return a.Divided(topic) != nil })
}

// Multiplies reports whether a scaling has multiplied the tasks that read a topic, or will for a new source. Those of a new repartition
// topic follow its writers.
func (a *App) Multiplies(topic string) bool {
	in := a.Input(topic)
	return !a.ReadsWhole(topic) || in != nil && in.Kept == 0
}

// CheckCommand returns the command that checks a release.
func (a *App) CheckCommand() string {
	return fmt.Sprintf("coordinatord streams scale %s --factor %d --topology FILE", a.Name, a.Factor)
}

// WaitsFor says why a release with these additions gets no tasks, and what helps; "" if there are none.
func (a *App) WaitsFor(waiting Traits) string {
	if waiting == nil {
		return ""
	}
	return fmt.Sprintf("this release adds %s, which can give other results than on Kafka now that the application is scaled; "+
		"roll it back, or check it with %s (docs/guides/streams.md#check-a-release)", waiting, a.CheckCommand())
}

// UncheckedNote says what runs unchecked, and what helps; "" if nothing does.
func (a *App) UncheckedNote() string {
	if a.Releases.Unchecked == nil {
		return ""
	}
	return fmt.Sprintf("a release has added %s, and the daemon cannot see its processors; check it with %s", a.Releases.Unchecked, a.CheckCommand())
}
