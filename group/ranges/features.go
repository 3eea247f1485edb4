package ranges

import (
	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/group/internal/loads"
)

// Package group reaches the features of range groups through these functions, also for groups of other kinds.

// ListLogEnds adds the lookups of a classic or consumer group with lanes switched on to the effects.
func ListLogEnds(g *kind.Group) { loads.ListLogEnds(g) }

// NoteLoads takes the results of lookups for a group of any kind, and reports whether any of them shows a backlog.
func NoteLoads(g *kind.Group, results []event.Backlog) (behind bool) { return loads.Note(g, results) }
