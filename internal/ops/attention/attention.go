// Package attention decides which groups need an operator, in which order, and with which command to go on. It is pure.
package attention

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/ops/lag/stall"
)

// Problem is a reason for attention. The values are part of the HTTP API.
type Problem string

// The problems.
const (
	BothSides     Problem = "both_sides"
	Waiting       Problem = "waiting"
	TasksWithheld Problem = "tasks_withheld"
	Stalled       Problem = "stalled"
	Parked        Problem = "parked"
	Paused        Problem = "paused"
	MirrorStopped Problem = "mirror_stopped"
	Unguarded     Problem = "unguarded"
	LanesWithheld Problem = "lanes_withheld"
	NoCommit      Problem = "no_commit"
)

var byUrgency = []Problem{BothSides, Waiting, TasksWithheld, Stalled, Paused, Parked, MirrorStopped, Unguarded, LanesWithheld, NoCommit}

// Item is one problem of one group.
type Item struct {
	Group   string  `json:"group"`
	Problem Problem `json:"problem"`
	Detail  string  `json:"detail"` // for people
	Next    string  `json:"next"`   // a line for a shell, without the daemon's address; the command changes nothing
}

// List is the problems of all groups.
type List struct {
	Items   []Item `json:"items"`             // the most urgent first
	Omitted int    `json:"omitted,omitempty"` // further items
	// Unknown says why items may be missing. Only without it does an empty list mean that all is well.
	Unknown []string `json:"unknown,omitempty"`
}

// Group is the leader's knowledge of a group. A text gives the cause of the problem of its name; "": it has no such problem.
type Group struct {
	Name                                                        string
	BothSides, Waiting, TasksWithheld, MirrorStopped, Unguarded string

	Refused    string // a recent refusal of tasks; other members may have theirs
	Empty      bool
	Paused     bool   // for a scaling
	Pause      string // an operator's
	Stalls     []stall.Stall
	ParkedKeys int
	Unskipped  string // how many of them have failed every retry, and why they stay parked
	Findings   []lane.Finding
	LaneLimits []string // the other reasons for which lanes are withheld
}

// Add appends the problems of a group.
func (l *List) Add(g *Group) {
	const describe = "groups describe"
	add := func(p Problem, detail, command string) {
		if detail != "" { // as an argument, a name that begins with a dash would be taken for a flag
			l.Items = append(l.Items, Item{g.Name, p, detail, "coordinatord " + command + " --group " + ShellWord(g.Name)})
		}
	}
	add(BothSides, g.BothSides, describe)
	add(Waiting, cmp.Or(g.Waiting, BlockedReturn(g.Findings)), describe)
	add(TasksWithheld, cmp.Or(g.TasksWithheld, g.Refused), describe)
	add(MirrorStopped, g.MirrorStopped, describe)
	add(Paused, g.Pause, describe)
	if g.BothSides == "" { // which is what a guard member was to prevent
		add(Unguarded, g.Unguarded, describe)
	}
	if len(g.Stalls) > 0 && !g.Paused && g.Pause == "" && g.TasksWithheld == "" { // without tasks, a stall is only the symptom
		problem, detail := g.stall()
		add(problem, detail, describe)
	}
	if g.ParkedKeys > 0 {
		detail := "the records of " + Count(g.ParkedKeys, "key") + " wait for keys retry or keys skip"
		if g.Unskipped != "" {
			detail += "; " + g.Unskipped
		}
		add(Parked, detail, "keys list")
	}
	if i := slices.IndexFunc(g.Findings, func(f lane.Finding) bool { return f.Kind != lane.Warning }); i >= 0 {
		add(LanesWithheld, g.Findings[i].Text, "lanes check")
	} else if len(g.LaneLimits) > 0 && !g.Empty {
		add(LanesWithheld, g.LaneLimits[0], describe)
	}
}

// BlockedReturn returns why members at Kafka wait for a group with these findings; "" if none says so.
func BlockedReturn(findings []lane.Finding) string {
	if i := slices.IndexFunc(findings, func(f lane.Finding) bool { return f.Cause == lane.CauseReturnBlocked }); i >= 0 {
		return findings[i].Text
	}
	return ""
}

func (g *Group) stall() (p Problem, detail string) {
	s := g.Stalls[0]
	lasted := s.For.Truncate(time.Second)
	p, detail = Stalled, fmt.Sprintf("%s/%d has stood at offset %d for %s", s.Topic, s.Partition, s.Offset, lasted)
	if s.Uncommitted {
		p, detail = NoCommit, fmt.Sprintf("%s/%d has had records for %s, and no first commit", s.Topic, s.Partition, lasted)
	}
	if s.Last {
		p, detail = NoCommit, detail+", its last record; its consumer hangs there, or commits the offsets of processed records"
	}
	if more := len(g.Stalls) - 1; more > 0 {
		detail += fmt.Sprintf(" (and %d more)", more)
	}
	if s.Unread != "" {
		detail += "; " + s.Unread
	}
	if g.Empty {
		detail += "; no member is left"
	}
	return p, detail
}

// Sort orders the items by the urgency of their problems, and then by name.
func (l *List) Sort() {
	slices.SortFunc(l.Items, func(a, b Item) int {
		return cmp.Or(cmp.Compare(slices.Index(byUrgency, a.Problem), slices.Index(byUrgency, b.Problem)), cmp.Compare(a.Group, b.Group))
	})
}

// First returns a copy with at most n items, which are never nil. n must not be negative.
func (l *List) First(n int) List {
	n = min(n, len(l.Items))
	return List{append([]Item{}, l.Items[:n]...), l.Omitted + len(l.Items) - n, l.Unknown}
}

// Count returns a number with a regular noun.
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
