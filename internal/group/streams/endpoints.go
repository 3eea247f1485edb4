package streams

import (
	"encoding/binary"
	"hash/fnv"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// In a rebalance each member changes the list, and each change is sent to all. So a group with manyEndpoints builds it once in endpointsPause.
const (
	manyEndpoints  = 64
	endpointsPause = 500 * time.Millisecond
)

// updateEndpoints builds the list for interactive queries, and raises its epoch if it has changed.
//
// A client counts a topic's partitions from this list, so every task has to be in it: under the member that runs or revokes it, or else
// under the one that awaits it. While some tasks have no target, as after a leave, the list stays as it is. A new leader then has none.
func (g *Group) updateEndpoints() {
	if !g.endpointsStale || g.endpoints != nil && g.withEndpoint >= manyEndpoints && g.Leader.Now < g.endpointsAt+endpointsPause {
		return
	}
	g.endpointsStale = false
	if g.withEndpoint > 0 && g.hasOrphans() && !plant.OrphansUnlisted {
		return
	}
	g.endpoints, g.endpointsAt = []event.EndpointPartitions{}, g.Leader.Now
	hash := uint64(0)
	if g.withEndpoint > 0 {
		g.endpoints = g.listEndpoints()
		hash = hashOf(g.endpoints)
	}
	if hash != g.state.EndpointsHash {
		g.state.EndpointsHash = hash
		g.state.EndpointEpoch++
		g.MarkChanged()
	}
}

// hashOf is computed at every step of a rebalance, over all partitions of the group.
func hashOf(list []event.EndpointPartitions) uint64 {
	var b []byte
	number := func(n int) { b = binary.AppendUvarint(b, uint64(n)) }
	text := func(s string) {
		number(len(s))
		b = append(b, s...)
	}
	h := fnv.New64a()
	for _, e := range list {
		text(e.Endpoint.Host)
		number(int(e.Endpoint.Port))
		for _, topics := range [...][]event.TopicPartitions{e.Active, e.Standby} {
			number(len(topics))
			for _, t := range topics {
				text(t.Topic)
				number(len(t.Partitions))
				for _, p := range t.Partitions {
					number(int(p))
				}
			}
		}
		_, _ = h.Write(b) // a hash never fails
		b = b[:0]
	}
	return h.Sum64()
}

// hasOrphans reports whether some tasks, but not all, are neither active at a member nor in its target.
func (g *Group) hasOrphans() bool {
	listed, all := 0, 0
	for _, mb := range g.Members {
		listed += len(g.listedAsActive(&mb.state))
	}
	r := g.resolve()
	if !r.ready() { // the number of tasks is unknown
		return listed > 0 && g.TargetEpoch != g.Epoch
	}
	for _, s := range r.plan.Subtopologies {
		all += int(s.Tasks)
	}
	return listed > 0 && listed < all
}

func (g *Group) listedAsActive(m *image.StreamsMember) tasks.Set {
	return m.ActiveTasks().Union(m.Target[tasks.Active].Filter(func(id tasks.ID) bool { return g.owners[id] == nil }))
}

func (g *Group) listEndpoints() (list []event.EndpointPartitions) {
	inputs := inputsOf(g.topology)
	for _, mb := range g.Members {
		m := &mb.state
		if m.Endpoint == nil {
			continue
		}
		active := g.listedAsActive(m)
		standby := m.Assigned[tasks.Standby].Union(m.Assigned[tasks.Warmup]).Minus(active)
		if g.resolve().paused() { // their entries are moving, and the client would count partitions from them
			standby = nil
		}
		list = append(list, event.EndpointPartitions{Endpoint: *m.Endpoint, Active: g.partitionsOf(active, inputs), Standby: g.partitionsOf(standby, inputs)})
	}
	return list
}

// inputsOf returns the topics that each sub-topology reads.
func inputsOf(t *topology.Topology) map[string][]string {
	inputs := make(map[string][]string, len(t.Subtopologies))
	for i := range t.Subtopologies {
		inputs[t.Subtopologies[i].ID] = t.Subtopologies[i].Inputs()
	}
	return inputs
}

// partitionsOf returns the existing partitions that tasks read, by topic.
func (g *Group) partitionsOf(set tasks.Set, inputs map[string][]string) (topics []event.TopicPartitions) {
	for subtopology, partitions := range set.BySubtopology() {
		for _, name := range inputs[subtopology] {
			if n, _ := slices.BinarySearch(partitions, shownCount(g.Leader, g.Leader.Durable.App(g.Name), name)); n > 0 {
				topics = append(topics, event.TopicPartitions{Topic: name, Partitions: partitions[:n]})
			}
		}
	}
	slices.SortStableFunc(topics, func(a, b event.TopicPartitions) int { return strings.Compare(a.Topic, b.Topic) })
	return topics
}
