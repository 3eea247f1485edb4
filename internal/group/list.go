package group

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// list answers ListGroups (key 16).
func (m *Machine) list(l *event.List) {
	var r event.ListResult
	var wanted [kind.StateCount]bool
	for s := range wanted {
		wanted[s] = matches(l.States, kind.State(s).String())
	}
	wanted[kind.StateNotReady] = wanted[kind.StateNotReady] || matches(l.States, "not_ready") // the only spelling that Kafka's filter knows
	types := make(map[string]bool)
	for _, t := range l.Types {
		types[strings.ToLower(t)] = true
	}
	visit := l.Visit
	if visit == nil {
		visit = func(g event.ListedGroup) { r.Groups = append(r.Groups, g) }
	}
	for _, im := range m.image.Groups() {
		state := m.stateOf(im)
		if !wanted[state] {
			continue
		}
		listed := event.ListedGroup{Group: im.Name, ProtocolType: m.protocolTypeOf(im), State: state.String(), Pause: describePause(im)}
		if markKind(&listed, im); len(types) == 0 || types[listed.Type] {
			visit(listed)
		}
	}
	slices.SortFunc(r.Groups, func(a, b event.ListedGroup) int { return strings.Compare(a.Group, b.Group) })
	m.leader.Reply(l.Req, r)
}

// matches reports whether a state passes a filter; unknown values match nothing. As in Kafka, states are trimmed and types are not.
func matches(filter []string, value string) bool {
	return len(filter) == 0 ||
		slices.ContainsFunc(filter, func(f string) bool { return strings.EqualFold(strings.TrimSpace(f), value) })
}
