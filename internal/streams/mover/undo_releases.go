package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/coordinatord/coordinatord/internal/streams/release"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
)

// This file says which topics and stores an undo concerns: those of all releases since the scaling, and none of another application.
//
// The stored topology of a streams group is that of its last release, which may have waited and never run. So the *former* topics, which the
// record knows and that topology lacks, are undone too, and the application can be rolled back. A classic group has no topology. There the
// name app-audit-state-changelog fits both the store audit-state of app, and the store state of app-audit.

// ownTopics returns the topics that may be the application's, the former ones last. The skipped ones fit another application that has offsets.
func (u *Undo) ownTopics(ctx context.Context) (topics []Topic, skipped []string, err error) {
	topics, skipped, err = u.move.own(ctx, u.admin, u.details)
	if err != nil || u.move.topology == nil {
		return topics, skipped, err
	}
	remembered := kadm.TopicDetails{}
	for _, name := range skipped {
		if u.remembers(name) {
			remembered[name] = u.details[name]
		}
	}
	if len(remembered) == 0 {
		return topics, nil, nil
	}
	byNames := u.move
	byNames.topology = nil
	former, skipped, err := byNames.own(ctx, u.admin, remembered)
	return append(topics, former...), skipped, err
}

func (u *Undo) isFormer(t *Topic) bool { return u.move.topology != nil && t.subtopology == nil }

// remembers reports whether the record or the offsets show that a release has had an internal topic.
func (u *Undo) remembers(topic string) bool {
	has := func(traits scale.Traits) bool {
		return traits.Covers(scale.Trait{Kind: scale.Stores, Name: topic}) || traits.Covers(scale.Trait{Kind: scale.Reads, Name: topic})
	}
	return u.App.TasksOf(topic) > 0 || len(u.move.Committed[topic]) > 0 || has(u.App.Releases.Checked) || has(u.App.Releases.Unchecked)
}

// isDoubtful reports whether a topic may be that of an application with a longer id, which need not have offsets.
func (u *Undo) isDoubtful(t *Topic) bool {
	fitsLongerID := strings.Contains(t.stem, "-") && !strings.HasPrefix(t.stem, "KSTREAM-") && !strings.HasPrefix(t.stem, "KTABLE-")
	return t.ambiguous || t.subtopology == nil && fitsLongerID && !u.remembers(t.Name)
}

// isForeign reports whether a topic with the application's name belongs to none of its tasks, as [Scaling.disowned] does.
func (u *Undo) isForeign(t *Topic) bool {
	switch {
	case u.App.TasksOf(t.Name) > 0:
		return false
	case u.isDoubtful(t) && u.move.declared(t) == Keep:
		return true
	case u.move.topology != nil || t.repartition:
		return false
	}
	fits := func(input string) bool {
		return cmp.Or(u.App.TasksOf(input), int32(len(u.details[input].Partitions))) == t.before()
	}
	return !slices.ContainsFunc(slices.Concat(sourcesOf(u.App), slices.Collect(maps.Keys(u.move.Committed))), fits)
}

// refuseDoubtful asks whose a topic is, if the evidence is for neither application or for both.
func (u *Undo) refuseDoubtful(skipped []string) error {
	names := slices.DeleteFunc(skipped, func(name string) bool { return !u.remembers(name) })
	for i := range u.topics {
		if t := &u.topics[i]; u.isDoubtful(t) && u.move.declared(t) == "" {
			names = append(names, t.Name)
		}
	}
	var all []error
	for _, name := range names {
		stem, isStore := strings.CutSuffix(strings.TrimPrefix(name, u.name+"-"), changelog)
		flag, own := "--store "+stem, "key-value, window or session"
		if !isStore {
			flag, own = "--repartition "+strings.TrimSuffix(stem, repartition), "resize"
		}
		all = append(all, fmt.Errorf("the topic %s may be that of another application, whose id begins with %s-. If so, add %s=keep, which leaves it alone; "+
			"if it is this application's, add %[3]s=%s", name, u.name, flag, own))
	}
	return errors.Join(all...)
}

// sizeWithFormer sizes the topics of the stored topology by that, and the former ones by the inputs that have as many tasks.
func (u *Undo) sizeWithFormer(ctx context.Context, admin *kadm.Client, topics []Topic) error {
	m, present := u.move, slices.IndexFunc(topics, func(t Topic) bool { return u.isFormer(&t) })
	if present < 0 {
		present = len(topics)
	}
	if present > 0 {
		m.Committed = maps.Clone(m.Committed) // a rollback needs the offsets that the topology does not
		if err := m.sizeByTopology(ctx, admin, topics[:present]); err != nil || present == len(topics) {
			return err
		}
	}
	m.Inputs = slices.DeleteFunc(slices.Concat(m.Inputs, u.retiredInputs()), func(in Input) bool { return u.App.Input(in.To.Name) == nil })
	sizes, kept, err := m.sizes()
	for i := present; err == nil && i < len(topics); i++ {
		t := &topics[i]
		t.size, err = m.sizeOf(t, kept[t.tasks()], sizes[t.tasks()])
	}
	return err
}

// retiredInputs returns the sources that only an earlier release has read, at their sizes of that time. Those that were deleted since have
// no offsets to keep.
func (u *Undo) retiredInputs() (inputs []Input) {
	for _, in := range u.App.Inputs {
		if in.Retired && !in.Repartition && u.move.moving(in.Topic) == nil && u.details[in.Topic].ID == in.ID {
			whole := view.Whole(in.Topic, in.Partitions)
			inputs = append(inputs, Input{From: cmp.Or(u.App.View(in.Topic), whole), To: whole})
		}
	}
	return inputs
}

// unlogged returns the traits of [release.Unlogged] that may still hold. A check gives one to each new store, since its changelog does not
// exist before the release runs.
func (u *Undo) unlogged() scale.Traits {
	neverRead := func(source string) bool { return u.App.Input(source) == nil }
	return u.App.Releases.Checked.Where(func(t scale.Trait) bool {
		if t.Kind != scale.Forgets || slices.ContainsFunc(t.Topics, neverRead) {
			return false
		}
		name := release.Changelog(u.name, t.Name)
		abandoned := u.move.topology != nil && !slices.Contains(u.move.topology.Topics(), name)
		return abandoned || !u.details.Has(name)
	})
}

// isChangelog reports whether topology.optimization is known to restore a table from an input.
func (u *Undo) isChangelog(input string) bool {
	return u.move.topology != nil && release.RestoresFrom(u.move.topology, input)
}
