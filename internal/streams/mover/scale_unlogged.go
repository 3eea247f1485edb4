package mover

import (
	"errors"
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/internal/streams/description"
	"github.com/coordinatord/coordinatord/internal/streams/release"
)

// This file has the refusals for stores without a changelog. Only the description shows such a store, and nothing shows its entries, its
// kind, or whether it is in memory.

// unlogged returns the stores of a sub-topology that have no changelog of their own.
func (s *Scaling) unlogged(sub *description.Subtopology) []string {
	return slices.DeleteFunc(sub.Stores(), func(store string) bool {
		name, stored := release.Changelog(s.name, store), s.move.topology
		if stored == nil {
			return s.details.Has(name)
		}
		_, logged := s.move.internals()[name]
		return logged || release.RestoresFrom(stored, sub.MayRestoreFrom(store)) // refuseTopology has that refusal
	})
}

// declaredUnlogged stands in for the changelogs of the stores without one, whose kind a flag declares.
func (s *Scaling) declaredUnlogged() (topics []Topic) {
	for i := range s.move.described.Subtopologies {
		for _, store := range s.unlogged(&s.move.described.Subtopologies[i]) {
			if kind := s.move.Stores[store]; kind == KeyValue || kind == Window || kind == Session {
				topics = append(topics, Topic{stem: store})
			}
		}
	}
	return topics
}

// refuseUnlogged is for a sub-topology that is to be divided.
func (s *Scaling) refuseUnlogged(sub *description.Subtopology) error {
	var all []error
	for _, store := range s.unlogged(sub) {
		switch input := sub.MayRestoreFrom(store); {
		case input != "" && s.move.topology == nil:
			all = append(all, fmt.Errorf("the store %s has no changelog, and its input %s may serve as one (topology.optimization), "+
				"which cannot get tombstones for the entries that move", store, input))
		case len(unvouched([]string{store}, s.request.Vouched.Lost)) > 0:
			all = append(all, missingFlag("--accept-state-loss="+store, "the store %s has no changelog, so its entries cannot move: the new tasks would begin "+
				"without them, and the old ones could keep them. Enable its logging, or add --accept-state-loss %[1]s if it is only a cache", store))
		}
	}
	return errors.Join(all...)
}

// refusePause is for a kept sub-topology. A stopped application has closed its tasks already.
func (s *Scaling) refusePause(sub *description.Subtopology) error {
	if s.Members == 0 {
		return nil
	}
	var all []error
	for _, store := range unvouched(s.unlogged(sub), s.request.Vouched.Lost) {
		unless := ""
		if input := sub.MayRestoreFrom(store); input != "" && s.move.topology == nil {
			unless = " (unless its input " + input + " serves as one, by topology.optimization)"
		}
		all = append(all, missingFlag("--accept-state-loss="+store, "the pause closes the kept tasks of the store %s, as a restart would. Without a changelog%s "+
			"it then loses its entries if it is in memory, or if its task moves. Stop the application first, or add --accept-state-loss %[1]s", store, unless))
	}
	return errors.Join(all...)
}

// refuseHiddenWindows is [Scaling.refuseLate] for the stores without a changelog, kept or not.
func (s *Scaling) refuseHiddenWindows(sub *description.Subtopology) error {
	if s.request.AcceptLate || s.App != nil && s.App.AcceptsLate {
		return nil
	}
	var all []error
	for _, store := range s.unlogged(sub) {
		through, writers := s.lateThrough(store)
		switch declared := s.move.Stores[store]; {
		case through == "", !sub.MayHaveWindows(store), declared == KeyValue:
		case declared != "":
			all = append(all, unlessKept(errLate(store, through, ""), writers...))
		default:
			all = append(all, unlessKept(missingWord("--store="+store+"=key-value", "nothing shows whether the store %s has windows, since it lacks a changelog. "+
				"Its records come through %s, so windows would drop records of a backlog as late. "+
				"If it has none, add --store %[1]s=key-value, and otherwise --store %[1]s=window", store, through), writers...))
		}
	}
	return errors.Join(all...)
}
