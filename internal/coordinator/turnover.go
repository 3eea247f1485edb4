package coordinator

import (
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane/progress"
	"github.com/coordinatord/coordinatord/internal/ops/lag/stall"
)

// pollTimeout is in the reason with which Java's heartbeat thread leaves the group for a consumer that hangs.
const pollTimeout = "poll timeout"

// turnovers follows the joins and departures of each group. Only the loop uses it.
type turnovers map[string]stall.Turnover

func (all turnovers) note(n *event.Notice) {
	t := all[n.Group]
	switch n.Kind { //nolint:exhaustive // other events change no membership.
	case event.MemberJoined, event.MemberReplaced:
		t.Joins++
		t.Lost = false
	case event.MemberExpired:
		t.Lost = true
	case event.MemberLeft:
		t.Lost = strings.Contains(n.Reason, pollTimeout)
	case event.GroupDeleted:
		delete(all, n.Group)
		return
	default:
		return
	}
	all[n.Group] = t
}

// Turnover returns what this daemon has seen of a group's members as the leader. Only a callback of [Loop.ReadGroups] may call it.
func (l *Loop) Turnover(group string) (joins int, lost bool) {
	t := l.turnovers[group]
	return t.Joins, t.Lost
}

// Readers is [group.Machine.Readers]. Only a callback of [Loop.ReadGroups] may call it.
func (l *Loop) Readers(group string) progress.Readers { return l.core.m.Readers(group) }
