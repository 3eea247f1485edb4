package report

import (
	"net"
	"strconv"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// statusNames are Kafka's names of the statuses.
var statusNames = map[event.StreamsStatusCode]string{
	event.StaleTopology:          "STALE_TOPOLOGY",
	event.MissingSourceTopics:    "MISSING_SOURCE_TOPICS",
	event.IncorrectlyPartitioned: "INCORRECTLY_PARTITIONED_TOPICS",
	event.MissingInternalTopics:  "MISSING_INTERNAL_TOPICS",
	event.ShutdownApplication:    "SHUTDOWN_APPLICATION",
	event.AssignmentDelayed:      "ASSIGNMENT_DELAYED",
	event.MissingClientTags:      "MISSING_CLIENT_TAGS",
}

// addStreams adds the fields of a streams group to a group and its members. d is nil for a group of another type.
func addStreams(g *httpapi.Group, d *event.StreamsDescription) {
	if d == nil {
		return
	}
	g.Streams = &httpapi.StreamsGroup{
		AssignmentEpoch: d.AssignmentEpoch, TopologyEpoch: d.Topology.Epoch, Statuses: []httpapi.StreamsStatus{}, Subtopologies: []httpapi.Subtopology{},
		StandbyReplicas: d.Settings.Standbys, WarmupReplicas: d.Settings.Warmups, AcceptableRecoveryLag: d.Settings.AcceptableLag,
	}
	if d.Plan != nil {
		g.Streams.Warnings = d.Plan.Warnings
	}
	for _, s := range d.Statuses {
		g.Streams.Statuses = append(g.Streams.Statuses, httpapi.StreamsStatus{Code: int8(s.Code), Name: statusNames[s.Code], Detail: s.Detail})
	}
	for i := range d.Topology.Subtopologies {
		g.Streams.Subtopologies = append(g.Streams.Subtopologies, subtopologyJSON(&d.Topology.Subtopologies[i], d.Plan))
	}
	for i := range d.Members {
		g.Members[i].Streams = streamsMemberJSON(d, i)
	}
}

func subtopologyJSON(s *topology.Subtopology, plan *topology.Plan) httpapi.Subtopology {
	names := func(topics []topology.InternalTopic) []string {
		all := make([]string, len(topics))
		for i := range topics {
			all[i] = topics[i].Name
		}
		return all
	}
	out := httpapi.Subtopology{
		ID: s.ID, Sources: append([]string{}, s.Sources...), RepartitionSinks: append([]string{}, s.RepartitionSinks...),
		RepartitionSources: names(s.RepartitionSources), Changelogs: names(s.Changelogs),
	}
	if plan != nil {
		out.Tasks, _ = plan.Tasks(s.ID)
	}
	return out
}

func streamsMemberJSON(d *event.StreamsDescription, member int) *httpapi.StreamsMember {
	m := &d.Members[member]
	out := &httpapi.StreamsMember{Epoch: m.Epoch, ProcessID: m.Process, Rack: m.Rack, Tags: map[string]string{}, Tasks: []httpapi.Task{}}
	if e := m.Endpoint; e != nil {
		out.Endpoint = net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
	}
	for _, tag := range m.Tags {
		out.Tags[tag.Key] = tag.Value
	}
	for _, role := range tasks.AllRoles {
		for _, id := range m.Assigned[role].Union(m.Revoking[role]).Union(m.Target[role]) {
			t := httpapi.Task{Task: id.String(), Subtopology: id.Subtopology, Partition: id.Partition, Role: role.String(), State: httpapi.TaskPending}
			switch {
			case m.Assigned[role].Has(id):
				t.State = httpapi.TaskAssigned
			case m.Revoking[role].Has(id):
				t.State = httpapi.TaskRevoking
			}
			if role != tasks.Active { // members do not keep the offsets of active tasks up to date
				addProgress(&t, d, member, id)
			}
			out.Tasks = append(out.Tasks, t)
		}
	}
	return out
}

// addProgress sets how far a member has restored a task. The lag is the one by which the assignor ends a warm-up.
func addProgress(t *httpapi.Task, d *event.StreamsDescription, member int, id tasks.ID) {
	offset, reported := d.Members[member].Progress.Offsets.Of(id)
	offset = max(offset, 0)
	if lag, ok := d.Lag(member, id); ok {
		t.Offset, t.EndOffset, t.Lag = &offset, new(offset+lag), &lag
	} else if reported {
		t.Offset = &offset
	}
}
