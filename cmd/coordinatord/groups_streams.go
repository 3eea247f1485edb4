package main

import (
	"fmt"
	"strings"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// printStreamsMembers shows the statuses of a streams group, its members with their tasks by role, its warm-up tasks and its sub-topologies.
func (a *app) printStreamsMembers(g *httpapi.Group) error {
	var text strings.Builder
	for _, s := range g.Streams.Statuses {
		fmt.Fprintf(&text, "%s: %s\n", s.Name, printable(s.Detail))
	}
	for _, warning := range g.Streams.Warnings {
		fmt.Fprintf(&text, "warning: %s\n", printable(warning))
	}
	if _, err := fmt.Fprint(a.stdout, text.String()); err != nil {
		return err
	}
	for _, t := range []*table{streamsMemberTable(g), warmupTable(g), subtopologyTable(g.Streams)} {
		if len(t.rows) == 0 {
			continue
		}
		if err := a.printTable(t); err != nil {
			return err
		}
	}
	return nil
}

func streamsMemberTable(g *httpapi.Group) *table {
	t := &table{heading: []string{"MEMBER", "INSTANCE", "CLIENT", "HOST", "HEARD", "PROCESS", "EPOCH", "ACTIVE", "STANDBY", "WARM-UP"}}
	for i := range g.Members {
		m := &g.Members[i]
		s := m.Streams
		t.add(m.MemberID, m.InstanceID, m.ClientID, m.Host, heardText(m), s.ProcessID, s.Epoch,
			taskWords(s.Tasks, httpapi.RoleActive), taskWords(s.Tasks, httpapi.RoleStandby), taskWords(s.Tasks, httpapi.RoleWarmup))
	}
	return t
}

// taskWords writes the tasks of one role as "0_0-2 1_0 (revoking 0_3) (pending 1_1)".
func taskWords(all []httpapi.Task, role string) string {
	var parts []string
	for _, state := range []string{httpapi.TaskAssigned, httpapi.TaskRevoking, httpapi.TaskPending} {
		var order []string
		partitions := map[string][]int32{}
		for _, t := range all {
			if t.Role != role || t.State != state {
				continue
			}
			if partitions[t.Subtopology] == nil {
				order = append(order, t.Subtopology)
			}
			partitions[t.Subtopology] = append(partitions[t.Subtopology], t.Partition)
		}
		for i, id := range order {
			order[i] = id + "_" + joinInts(partitions[id])
		}
		switch words := strings.Join(order, " "); {
		case words == "":
		case state == httpapi.TaskAssigned:
			parts = append(parts, words)
		default:
			parts = append(parts, "("+state+" "+words+")")
		}
	}
	return strings.Join(parts, " ")
}

// warmupTable has a row for every warm-up task, with the member that runs the task meanwhile.
func warmupTable(g *httpapi.Group) *table {
	owners := map[string]string{}
	for i := range g.Members {
		for _, task := range g.Members[i].Streams.Tasks {
			if task.Role == httpapi.RoleActive && task.State != httpapi.TaskPending {
				owners[task.Task] = g.Members[i].MemberID
			}
		}
	}
	t := &table{heading: []string{"WARM-UP", "MEMBER", "ACTIVE-AT", "RESTORED", "END", "LAG", "MOVES-AT-LAG"}}
	for i := range g.Members {
		for _, task := range g.Members[i].Streams.Tasks {
			if task.Role == httpapi.RoleWarmup && task.State != httpapi.TaskRevoking {
				t.add(task.Task, g.Members[i].MemberID, owners[task.Task], optional(task.Offset), optional(task.EndOffset), optional(task.Lag), g.Streams.AcceptableRecoveryLag)
			}
		}
	}
	return t
}

func subtopologyTable(g *httpapi.StreamsGroup) *table {
	t := &table{heading: []string{"SUB-TOPOLOGY", "TASKS", "INPUTS", "CHANGELOGS"}}
	for _, s := range g.Subtopologies {
		var tasks any = s.Tasks
		if s.Tasks == 0 {
			tasks = "?"
		}
		t.add(s.ID, tasks, strings.TrimSpace(strings.Join(s.Sources, " ")+" "+strings.Join(s.RepartitionSources, " ")), strings.Join(s.Changelogs, " "))
	}
	return t
}
