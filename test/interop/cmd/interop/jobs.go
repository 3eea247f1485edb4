package main

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/test/interop/shard"
	"github.com/coordinatord/coordinatord/test/interop/suite"
)

// A place is what a scenario is played on. It names the directory of its logs.
type place string

const (
	onDaemon  place = "daemon"  // one daemon beside the Kafka of all
	onCluster place = "cluster" // three daemons, whose leader is killed
	onKafka   place = "direct"  // a Kafka of its own: the control
)

// A job is one scenario of one client in one place.
type job struct {
	name    string          // of the row
	clients []*suite.Client // one, but in a mixed group
	kind    suite.Kind
	on      place
	pair    *suite.Pair
	control bool // another job plays the control; otherwise it is played only after a failure
}

// jobs are the scenarios to run, the controls next to what they control.
func jobs(clients, ranged []*suite.Client, o options) (out []*job) {
	kinds := o.kinds
	if kinds == "" {
		// The long ones first.
		kinds = "mixed,range,example,view-moves,view-3x4,view-1x8,pattern,secure,dynamic,static"
		if o.quick {
			kinds = "mixed,range,example,view-3x4,dynamic"
		}
	}
	add := func(kind suite.Kind, name string, clients ...*suite.Client) {
		pair := &suite.Pair{}
		for _, on := range o.places(kind, name) {
			out = append(out, &job{name, clients, kind, on, pair, o.control})
			if !o.control {
				pair = &suite.Pair{} // each may come to need a control
			}
		}
	}
	for kind := range strings.SplitSeq(kinds, ",") {
		switch kind := suite.Kind(kind); kind {
		case suite.Range:
			for _, c := range ranged {
				add(kind, c.Name, c)
			}
		case suite.Mixed:
			if plain := mixed(clients, o); len(ranged) > 0 && len(plain) > 1 {
				add(kind, "range-and-plain", slices.Concat(ranged, plain)...)
			}
		case suite.Example:
			if len(ranged) == 2 {
				add(kind, ranged[1].Name, ranged[1], ranged[0])
			}
		case suite.View1x8, suite.View3x4, suite.ViewMoves:
			for _, c := range clients {
				if !c.Counts && // its counts are a topic of their own, with as many partitions
					(!o.quick || among(suite.Families(), c.Name)) {
					add(kind, c.Name, c)
				}
			}
		case suite.Pattern:
			for _, c := range clients {
				if c.Patterns {
					add(kind, c.Name, c)
				}
			}
		case suite.Secure:
			for _, c := range clients {
				if !c.Outdated {
					add(kind, c.Name, c)
				}
			}
		case suite.WithClassic, suite.WithRange: // see consumerJobs
		case suite.Lanes1, suite.Lanes3, suite.LanesSecure, suite.LanesJoined, suite.LanesMirror, suite.LanesExport: // see laneJobs
		case suite.Dynamic, suite.Static:
			for _, c := range clients {
				if kind == suite.Dynamic || c.Static {
					add(kind, c.Name, c)
				}
			}
		}
	}
	return out
}

// consumerJobs are the scenarios of clients with the consumer protocol. To save time, some are played in one place only, unless
// --scenarios names them.
func consumerJobs(consumers []*suite.Client, o options) (out []*job) {
	worker := suite.RangeMembers()[0]
	for _, row := range []struct {
		kind        suite.Kind
		full, quick []place
	}{
		{suite.WithRange, []place{onCluster}, nil},
		{suite.WithClassic, []place{onDaemon}, nil},
		{suite.Static, []place{onDaemon, onCluster}, nil},
		{suite.View3x4, []place{onDaemon}, nil},
		{suite.Dynamic, []place{onDaemon, onCluster}, []place{onDaemon}},
		{suite.Pattern, []place{onCluster}, nil},
	} {
		places := row.full
		switch {
		case o.kinds != "" && !slices.Contains(strings.Split(o.kinds, ","), string(row.kind)):
			continue
		case o.kinds != "":
			places = []place{onDaemon, onCluster}
		case o.quick:
			places = row.quick
		}
		places = slices.DeleteFunc(places, func(on place) bool { return !strings.Contains(o.on, string(on)) })
		if o.direct {
			if len(places) == 0 || !row.kind.OnKafka() {
				continue
			}
			places = []place{onKafka}
		}
		for _, c := range consumers {
			clients := []*suite.Client{c}
			if other := map[suite.Kind]*suite.Client{suite.WithClassic: c.Classic, suite.WithRange: worker}[row.kind]; other != nil {
				clients = append(clients, other)
			}
			for _, on := range places {
				out = append(out, &job{name: c.Name, clients: clients, kind: row.kind, on: on, pair: &suite.Pair{}})
			}
		}
	}
	return out
}

// laneJobs are the scenarios of lanes. The name "lanes" in --scenarios selects the rows of a run without that flag. A scenario's own
// name selects it for every client that can play it.
func laneJobs(clients []*suite.Client, o options) (out []*job) {
	named := strings.Split(o.kinds, ",")
	usual := o.kinds == "" || slices.Contains(named, "lanes")
	for _, row := range []struct {
		kind        suite.Kind
		on          place
		full, quick string // names of clients
	}{
		{suite.LanesSecure, onCluster, "java-4.4 confluent-kafka franz-go", ""},
		{suite.LanesJoined, onDaemon, "java-4.4", ""},
		{
			suite.Lanes1, onDaemon,
			"java-4.4-cooperative java-4.4-consumer kcat confluent-kafka-cooperative kafka-python kafkajs franz-go sarama",
			"kafka-python kafkajs franz-go sarama",
		},
		{
			suite.Lanes3, onDaemon,
			"java-4.4 java-3.9 confluent-kafka confluent-kafka-consumer aiokafka franz-go-eager franz-go-consumer sarama-0.11 kafka-go",
			"java-4.4 confluent-kafka aiokafka franz-go-consumer kafka-go",
		},
		{suite.LanesMirror, onDaemon, "franz-go", ""},
		{suite.LanesExport, onDaemon, "confluent-kafka", ""},
	} {
		names := row.full
		if o.quick {
			names = row.quick
		}
		for _, c := range clients {
			wanted := usual && slices.Contains(strings.Fields(names), c.Name) || slices.Contains(named, string(row.kind)) && c.Plays(row.kind)
			if wanted && !o.direct && strings.Contains(o.on, string(row.on)) {
				out = append(out, &job{name: c.Name, clients: []*suite.Client{c}, kind: row.kind, on: row.on, pair: &suite.Pair{}})
			}
		}
	}
	return out
}

// inShard returns the jobs of a shard. A control stays with the jobs that are compared with it.
func inShard(all []*job, s shard.Shard) (out []*job) {
	row := 0
	for i, j := range all {
		if i > 0 && j.pair != all[i-1].pair {
			row++
		}
		if s.Has(row) {
			out = append(out, j)
		}
	}
	return out
}

// clientsOf are the clients that the jobs need, each once.
func clientsOf(all []*job) (out []*suite.Client) {
	for _, j := range all {
		for _, c := range j.clients {
			if !slices.Contains(out, c) {
				out = append(out, c)
			}
		}
	}
	return out
}

// places are where a scenario of a client is played.
func (o options) places(kind suite.Kind, client string) (out []place) {
	if !o.direct && strings.Contains(o.on, string(onDaemon)) {
		out = append(out, onDaemon)
	}
	if kind == suite.ViewMoves || kind == suite.Pattern || kind == suite.Secure {
		return out // What is tried does not depend on how many daemons there are.
	}
	if !o.direct && strings.Contains(o.on, string(onCluster)) && kind != suite.Example && // which has a daemon with a Kafka in it
		(!o.quick || kind == suite.Dynamic && among(suite.Few(), client)) {
		out = append(out, onCluster)
	}
	if kind.OnKafka() && (o.direct || o.control) {
		out = append(out, onKafka)
	}
	return out
}

func among(clients []*suite.Client, name string) bool {
	return slices.ContainsFunc(clients, func(c *suite.Client) bool { return c.Name == name })
}

// mixed are the plain clients of a mixed group.
func mixed(clients []*suite.Client, o options) []*suite.Client {
	names := []string{"kcat", "java-4.4", "confluent-kafka", "kafkajs"}
	if o.quick {
		names = []string{"kcat", "kafkajs"}
	}
	var out []*suite.Client
	for _, c := range clients {
		if slices.Contains(names, c.Name) {
			out = append(out, c)
		}
	}
	return out
}
