package group

import (
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
)

// This file adapts requests to the applications that are scaled in place. Their members use virtual partitions, and tools real ones.

// outOfPlace says why an application's scope forbids a client in a group; "" if it does not.
func outOfPlace(app *scale.App, group, clientID string) string {
	switch own, inScope := group == app.Name, app.InScope(clientID); {
	case own && !inScope:
		return fmt.Sprintf("the client id %q is outside the scope of the application %q; name its client.id with streams scale --client-id "+
			"(if it ends in a UUID, all that precedes the UUID)", clientID, app.Name)
	case !own && inScope:
		return fmt.Sprintf("the client id %q of the group %q is in the scope of the application %q; give each a client.id of its own, "+
			"and drop the shared prefix with streams scale --remove-client-id", clientID, group, app.Name)
	}
	return ""
}

// checkScope refuses a joining client that would be shown other partitions than its group has. fatal is the code that stops the client.
// Before the first cutover it only waits, since the scaling may be abandoned.
func (m *Machine) checkScope(group, clientID string, isStreams bool, fatal image.Code) *kind.Refusal {
	for _, app := range [...]*scale.App{m.image.App(group), m.image.Apps().OfClient(clientID)} {
		if !app.Scaled() && !app.Paused() {
			continue
		}
		why := outOfPlace(app, group, clientID)
		if group == app.Name && !isStreams {
			why = "only Kafka Streams can join the group of a scaled application"
		}
		switch {
		case why == "":
		case !app.Scaled() && app.Phase.Leased():
			return &kind.Refusal{Code: image.CoordinatorLoadInProgress, Message: why}
		default:
			return &kind.Refusal{Code: fatal, Message: why}
		}
	}
	return nil
}

// pastCutover reports whether a group's offsets must stay as they were at the cutover.
func (m *Machine) pastCutover(group string) bool {
	app := m.image.App(group)
	return app != nil && app.Phase >= scale.Cut && app.Phase != scale.Undoing // an undo commits the offsets of real partitions
}

// refuseIfScaled answers a request that a scaled application forbids, and reports whether it did.
func (m *Machine) refuseIfScaled(ev event.Event) bool {
	switch ev := ev.(type) {
	case event.Join:
		isStreams := len(ev.Protocols) == 1 && ev.Protocols[0].Name == consumerproto.StreamsAssignor
		if r := m.checkScope(ev.Group, ev.Client.ID, isStreams, image.InconsistentGroupProtocol); r != nil {
			m.leader.Notice(event.Notice{Kind: event.TasksWithheld, Group: ev.Group, Member: ev.MemberID, Reason: r.Message}) // the response has no text
			m.leader.Fail(ev, r.Code)
			return true
		}
	case *event.ConsumerHeartbeat:
		if ev.Epoch != event.EpochJoin {
			return false
		}
		if r := m.checkScope(ev.Group, ev.Client.ID, false, image.InvalidRequest); r != nil {
			m.leader.RefuseHeartbeat(ev, kind.HeartbeatError(r.Code, "%s", r.Message))
			return true
		}
	case *event.StreamsHeartbeat:
		if ev.Epoch != event.EpochJoin {
			return false
		}
		if r := m.checkScope(ev.Group, ev.Client.ID, true, image.InvalidRequest); r != nil {
			m.leader.Notice(event.Notice{Kind: event.TasksWithheld, Group: ev.Group, Member: ev.MemberID, Reason: r.Message})
			m.leader.RefuseStreams(ev, r)
			return true
		}
	case *event.TxnCommit:
		return m.refuseIfScaled(&ev.Commit)
	case *event.Commit:
		if m.pastCutover(ev.Group) {
			m.leader.Reply(ev.Req, kind.CommitResult(image.UnknownMemberID)) // as for a group that is in use
			return true
		}
	case event.DeleteOffsets:
		if m.pastCutover(ev.Group) {
			m.leader.Reply(ev.Req, event.DeleteOffsetsResult{Code: image.NonEmptyGroup})
			return true
		}
	}
	return false
}

// spreadReset gives the offsets that a tool commits for real partitions to all their tasks. They follow those of the request, whose codes
// so keep their places.
func spreadReset(app *scale.App, c *event.Commit) {
	if !app.Scaled() {
		return
	}
	c.Expand()
	latest, at := make(map[string]map[int32]image.OffsetPartition), 0 // a request may name a partition many times
	var added []image.OffsetTopic
	for _, t := range c.Topics {
		if in := app.Divided(t.Name); latest[t.Name] == nil && in != nil && (t.ID == in.ID || t.ID == image.TopicID{}) {
			latest[t.Name] = make(map[int32]image.OffsetPartition)
			added = append(added, image.OffsetTopic{Name: t.Name, ID: t.ID})
		}
		for _, p := range t.Partitions {
			if latest[t.Name] != nil && (c.Ranges == nil || c.Ranges[at].Form == image.CommitPlain && c.Ranges[at].Bad == "") {
				latest[t.Name][p.Partition] = p
			}
			at++
		}
	}
	for i, t := range added {
		in := app.Input(t.Name)
		for number := in.Partitions; number < in.Tasks(app.Factor); number++ {
			if p, ok := latest[t.Name][number%in.Partitions]; ok {
				p.Partition = number
				added[i].Partitions = append(added[i].Partitions, p)
			}
		}
	}
	c.Topics = slices.Concat(c.Topics, added)
}

// spreadDeletion replaces the real partitions of an application's inputs by their virtual ones.
func spreadDeletion(app *scale.App, sets []image.PartitionSet) []image.PartitionSet {
	if !app.Scaled() {
		return sets
	}
	var spread []image.PartitionSet
	named := make(map[string][]int32)
	for _, set := range sets {
		if app.Divided(set.Topic) == nil {
			spread = append(spread, set)
		} else {
			named[set.Topic] = append(named[set.Topic], set.Partitions...)
		}
	}
	for _, in := range app.Inputs {
		if partitions := named[in.Topic]; partitions != nil {
			spread = append(spread, image.PartitionSet{Topic: in.Topic, Partitions: in.Virtual(partitions, app.Factor)})
		}
	}
	return spread
}

// showReal replaces the virtual partitions in descriptions for a client outside their scope, which would look them up in vain.
func (m *Machine) showReal(r event.DescribeResult, client image.Client) event.DescribeResult {
	for i := range r.Groups {
		d := &r.Groups[i]
		app := m.image.App(d.Group)
		if !app.Scaled() || client == (image.Client{}) || app.InScope(client.ID) { // the daemon itself has no client
			continue
		}
		for j := range d.Members {
			d.Members[j].Assignment = realAssignment(app, d.Members[j].Assignment)
			if d.Streams != nil {
				mb := &d.Streams.Members[j]
				mb.Assigned = realTasks(app, d.Streams, mb.Assigned)
				mb.Target = realTasks(app, d.Streams, mb.Target)
			}
		}
	}
	return r
}

func realAssignment(app *scale.App, assignment []byte) []byte {
	sets, _ := consumerproto.ReadAssignment(assignment)
	if len(sets) == 0 {
		return assignment
	}
	for i, set := range sets {
		if in := app.Divided(set.Topic); in != nil {
			for j := range set.Partitions {
				set.Partitions[j] %= in.Partitions
			}
			slices.Sort(set.Partitions)
			sets[i].Partitions = slices.Compact(set.Partitions)
		}
	}
	return consumerproto.ReplacePartitions(assignment, sets)
}

func realTasks(app *scale.App, d *event.StreamsDescription, roles tasks.Roles) tasks.Roles {
	for role := 0; d.Plan != nil && role < len(roles); role++ {
		ids := slices.Clone(roles[role])
		for i := range ids {
			n, _ := d.Plan.Tasks(ids[i].Subtopology)
			if factor := factorOf(app, d, ids[i].Subtopology); n >= factor {
				ids[i].Partition %= n / factor
			}
		}
		roles[role] = tasks.NewSet(ids...)
	}
	return roles
}

// factorOf returns the most tasks of a sub-topology that share a real partition.
func factorOf(app *scale.App, d *event.StreamsDescription, subtopology string) int32 {
	sub := d.Topology.Subtopology(subtopology)
	if !app.Parted || sub == nil {
		return app.Factor
	}
	factor := int32(1)
	for _, name := range sub.Inputs() {
		factor = max(factor, app.Marking(name).Factor)
	}
	return factor
}
