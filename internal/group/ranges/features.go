package ranges

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/group/loads"
	"github.com/coordinatord/coordinatord/internal/group/stuck"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/progress"
)

// Package group reaches the features of range groups through these functions, also for groups of other kinds.

// ListLogEnds adds the lookups of a classic or consumer group with lanes switched on to the effects.
func ListLogEnds(g *kind.Group) { loads.ListLogEnds(g) }

// ShowDeadLetters has the dead-letter topics of such a group shown with the numbers of its future lanes.
func ShowDeadLetters(g *kind.Group) { lanes.ShowDeadLetters(g) }

// NoteLoads takes the results of lookups for a group of any kind, and reports whether any of them shows a backlog.
func NoteLoads(g *kind.Group, results []event.Backlog) (behind bool) { return loads.Note(g, results) }

// Unfit returns why the present members of a group cannot hold lanes; "" if they can.
func Unfit(g *kind.Group) string { return lanes.Unfit(g) }

// ViewAmong returns the first view among topics, or "". A member that reads one cannot hold lanes.
func ViewAmong(cfg *kind.Config, topics []string) string { return layout.ViewAmong(cfg, topics) }

// WantsLanes reports whether a classic or consumer group with lanes switched on has to be converted by [Group.ConvertForLanes]. If complete
// is false, the answer may change when the image learns of a topic.
func WantsLanes(g *kind.Group) (wants, complete bool) { return lanes.Wanted(g) }

// ResumesLanes reports whether the first member of an empty group has to convert it: the group has left a partition split, and whole it would
// start at its lowest lane; or it parks keys.
func ResumesLanes(g *kind.Group, topics []string) bool { return lanes.Resumed(g, topics) }

// StoredFindings returns the findings that follow from the image alone, for a group of any kind. It does not apply --force.
func StoredFindings(g *kind.Group) (findings []lane.Finding) { return lanes.StoredFindings(g) }

// RememberHabits is [lanes.RememberHabits].
func RememberHabits(g *kind.Group) { lanes.RememberHabits(g) }

// ChangePark answers an operator's request for a group of any kind, which need not be loaded.
func ChangePark(g *kind.Group, c *event.ChangePark) { stuck.ChangePark(g, plannerOf(g), c) }

// EndParks retries the parked slots that a function selects, in a group of any kind, with a warning. It does nothing while another
// change of the leader's own is in flight.
func EndParks(g *kind.Group, why string, ends func(image.ParkedSlot) bool) {
	stuck.EndParks(g, why, ends)
}

// StepProbe takes the probe of a group a step further. The group must have an image, and may be busy.
func StepProbe(g *kind.Group, p *kind.Probing) {
	memberOf := func(string) *lanes.Member { return nil }
	if r, ok := g.Kind.(*Group); ok {
		memberOf = host{r}.Member
	}
	stuck.StepProbe(g, plannerOf(g), memberOf, p)
}

// WantsRetries is [stuck.WantsRetries].
func WantsRetries(im *image.Group, policy lane.Retries) bool { return stuck.WantsRetries(im, policy) }

// StepRetries is [stuck.StepRetries].
func StepRetries(g *kind.Group, p *kind.Probing) { stuck.StepRetries(g, plannerOf(g), p) }

// RetryNotes is [stuck.RetryNotes].
func RetryNotes(g *kind.Group) []string { return stuck.RetryNotes(g) }

// Readers is [stuck.Readers].
func Readers(g *kind.Group) progress.Readers { return stuck.Readers(g) }

// plannerOf returns the lanes of a group of any kind, or nil.
func plannerOf(g *kind.Group) *lanes.Planner {
	if r, ok := g.Kind.(*Group); ok {
		return r.lanes
	}
	return nil
}
