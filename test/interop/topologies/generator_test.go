package topologies

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

const (
	inputKeys  = 24
	shortGrace = time.Minute
	longGrace  = 12 * time.Hour // covers all rounds
)

// A trait is a property that the command must recognise. With some, a part of the application must stay whole.
type trait string

// The first six are operators.
const (
	suppress         trait = "suppress"
	outerJoinStream  trait = "outerJoinStream"
	foreignKeyJoin   trait = "foreignKeyJoin"
	compositeKeys    trait = "compositeKeys"
	fixedRepartition trait = "fixedRepartition"
	versionedTable   trait = "versionedTable"
	otherStoreBytes  trait = "the input's keys have other bytes than the store's"
	otherJoinBytes   trait = "the input's keys have other bytes than the joined table's"
	otherPartitioner trait = "the producers have another partitioner"
	lateRecords      trait = "a short grace period behind a repartition"
	orderWithoutKeys trait = "the order of records without a key matters"
)

var (
	operatorTraits = []trait{suppress, outerJoinStream, foreignKeyJoin, compositeKeys, fixedRepartition, versionedTable}
	traits         = append([]trait{otherStoreBytes, lateRecords, otherJoinBytes, orderWithoutKeys, otherPartitioner}, operatorTraits...)
)

// A shape is a branch whose danger only the description of the topology shows.
type shape string

const (
	unloggedState  shape = "state in a store without a changelog"
	unloggedCache  shape = "a cache without a changelog"
	scanning       shape = "a processor that scans its store"
	readsNeighbour shape = "a processor that reads the entry of another key"
	ownTopic       shape = "a topic that the application writes itself"
	ownPartitioner shape = "such a topic with a partitioner of its own"
)

var shapes = []shape{unloggedState, ownTopic, scanning, unloggedCache, ownPartitioner, readsNeighbour}

// oddSize is that of no input at any factor, so that the classic protocol can keep the readers of such a topic alone.
const oddSize = 5

// phases are those that each scaling has.
var phases = []scale.Phase{scale.Copying, scale.Draining, scale.Cut, scale.Copied, scale.Shown}

// A scenario is an application with two releases, and the way in which it is operated.
type scenario struct {
	setup
	threads      int
	keyless      bool // the first input has no keys
	librdkafka   bool // its producers have that partitioner
	scalings     [2]scaling
	wiped        bool     // the backlog meets an empty disk
	releaseFirst bool     // the second release precedes the second scaling, if it leaves something to scale
	trait        trait    // of the first release
	shape        shape    // likewise
	rewinds      bool     // its undo has --rewind
	changes      []string // of the second release

	nodes    []node // of both releases, by id; the first input is node 0
	releases [2][]node
}

type generator struct {
	*rand.Rand
	*scenario
	plain bool // its first release must be one for which [isPlain] holds
}

func pick[T any](g generator, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g generator) oneIn(n int) bool { return g.IntN(n) == 0 }

// generate returns the scenario of a seed. Guarantees, phases, traits and shapes take turns, so that any 40 seeds in a row have them all.
func generate(seed int, protocol string) *scenario {
	g := generator{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), scenario: new(scenario)}
	*g.scenario = scenario{
		protocol: protocol, guarantee: []string{"at_least_once", "exactly_once_v2"}[seed/2%2], partitions: pick(g, 1, 2, 3), cached: g.oneIn(2),
		encoding: pick(g, "string", "json", "int", "long", "framed"), stores: pick(g, "InMemory", "InMemory", "RocksDB"),
		threads: pick(g, 1, 2), keyless: g.oneIn(6), librdkafka: g.oneIn(4), wiped: g.oneIn(2), releaseFirst: g.oneIn(2), rewinds: seed%2 == 0,
	}
	factor := pick(g, 2, 2, 3, 4)
	g.scalings = [2]scaling{{factor: factor, stopped: g.oneIn(4)}, {factor: 2 * factor, stopped: g.oneIn(2)}}
	g.scalings[g.IntN(2)].killed = phases[seed%len(phases)]
	var added trait
	var addedShape shape
	switch seed / 2 % 3 {
	case 1: // a store that begins empty need not be divided
		added, g.keyless = operatorTraits[seed/6%len(operatorTraits)], false
	case 2:
		addedShape = shapes[(seed/6+1)%len(shapes)]
	}
	switch turn := 2 * seed / 7; {
	case turn != 2*(seed+1)/7:
		g.prepare(traits[turn%len(traits)])
	case seed%7 == 0:
		g.plain, g.keyless = true, false
	default:
		g.shape = shapes[(seed-turn-seed/7)/2%len(shapes)]
	}
	g.keyless = g.keyless && g.shape != readsNeighbour && addedShape != readsNeighbour
	g.source("stream", flow{Keys: inputKeys, librdkafka: g.librdkafka})
	if g.trait != "" {
		g.exhibit(g.trait)
	} else if !g.oneIn(4) {
		g.branch()
	}
	if g.shape != "" {
		g.form(g.shape)
	}
	last := len(g.nodes)
	g.branch()
	g.releases[0] = slices.Clone(g.nodes)
	g.plain = false
	g.release(last, added, addedShape)
	return g.scenario
}

// prepare chooses inputs with which an application that has the trait is correct on plain Kafka.
func (g generator) prepare(o trait) {
	g.trait = o
	g.keyless = o == orderWithoutKeys
	switch {
	case g.spaced():
		g.partitions, g.encoding = 1, "json"
	case o == lateRecords, o == orderWithoutKeys:
		g.partitions = 1
	case o == otherPartitioner:
		g.partitions, g.librdkafka = pick(g, 2, 3), true
	}
}

// spaced reports whether the producer of the first input writes its JSON keys with a space, unlike the application's serde.
func (s *scenario) spaced() bool {
	return s.trait == otherStoreBytes || s.trait == otherJoinBytes
}

// release keeps, removes or renames the branch that begins at a node, and adds one: that of a trait or a shape, if one is given.
func (g generator) release(branch int, added trait, addedShape shape) {
	first := g.releases[0]
	kept := slices.Clone(first[:branch])
	change := pick(g, "keep", "keep", "remove", "rename")
	g.changes = []string{change}
	switch change {
	case "keep":
		kept = first
	case "rename":
		kept = append(kept, g.rename(first[branch:])...)
	}
	switch {
	case added != "":
		g.changes = append(g.changes, string(added))
		g.exhibit(added)
	case addedShape != "":
		g.changes = append(g.changes, string(addedShape))
		g.form(addedShape)
	default:
		g.branch()
	}
	g.releases[1] = slices.Concat(kept, g.nodes[len(first):])
}

// rename repeats a branch with new ids, and so with new internal topics. It returns the sources, which stay.
func (g generator) rename(branch []node) (sources []node) {
	ids := map[int]int{}
	for _, n := range branch {
		if n.isSource() {
			ids[n.ID] = n.ID
			sources = append(sources, n)
			continue
		}
		n.From, n.With = ids[n.From], ids[n.With]
		ids[n.ID] = g.add(n).ID
	}
	return sources
}

func (g generator) add(n node) node {
	n.ID, n.Named = len(g.nodes), g.oneIn(2)
	g.nodes = append(g.nodes, n)
	return n
}

// source adds an input with the keys and the partitioner of a flow. Its records are copied to the results, so equal results show that all were read.
func (g generator) source(op string, like flow) node {
	n := g.add(node{Op: op, FirstKey: like.FirstKey, Keys: like.Keys, librdkafka: like.librdkafka, ordered: true, dense: true})
	if op != "globalTable" {
		g.apply(n, "to")
	}
	return n
}

// secondOperands has the kind of source that each binary operator gets.
var secondOperands = map[string]string{
	"merge": "stream", "cogroup": "stream", "joinStream": "stream", "outerJoinStream": "stream", "joinGlobal": "globalTable",
	"joinTable": "table", "leftJoinTable": "table", "joinTables": "table", "foreignKeyJoin": "table", "leftForeignKeyJoin": "table",
	"leftJoinStream": "stream", "joinVersioned": "versionedTable",
}

// apply adds operators one behind the other, and returns the last.
func (g generator) apply(from node, ops ...string) node {
	for _, op := range ops {
		if op == "cogroup" && from.rekeyed && g.protocol == "streams" { // otherwise the constructor of Kafka Streams 4.4 fails
			from = g.apply(from, "repartition")
		}
		n := node{Op: op, From: from.ID, Grace: longGrace, Partitions: g.partitions, flow: from.flow}
		if source := secondOperands[op]; source != "" {
			like := from.flow
			like.librdkafka = like.librdkafka && !n.isForeignKeyJoin() // subscriptions have the Java client's partitioner
			n.With = g.source(source, like).ID
		}
		g.deriveFlow(&n)
		if n.dense && n.is("tumbling", "hopping", "onWindowClose", "suppress", "suppressSessions", "leftJoinHalves", "outerJoinHalves") {
			n.Grace = shortGrace
		}
		from = g.add(n)
	}
	return from
}

func (g generator) deriveFlow(n *node) {
	if n.is("selectKey", "map", "regroup") {
		keys := pick(g, n.Keys, 7)
		n.ordered = n.ordered && keys == n.Keys && n.is("selectKey")
		n.FirstKey, n.Keys = n.FirstKey+pick(g, 0, 100, 100), keys
		n.rekeyed = true
	}
	if n.is("repartition", "fixedRepartition") || n.isOwnTopic() || n.rekeyed && (n.storeKind() != "" || n.is("joinTable", "leftJoinTable", "joinVersioned")) {
		n.beginsPart = true
		n.shuffled = n.shuffled || n.rekeyed
		n.rekeyed, n.repartitioned = false, true
	}
	if n.rekeyed || n.repartitioned {
		n.librdkafka = false
	}
	if n.is("merge", "joinStream", "leftJoinStream", "outerJoinStream") {
		n.ordered = false
	}
	if !n.ordered || n.rekeyed || n.repartitioned || n.is("filter", "split", "joinTable", "joinVersioned") {
		n.dense = false
	}
}

// branch adds a path from the first input to the results.
func (g generator) branch() {
	before, n := len(g.nodes), g.nodes[0]
	if g.keyless {
		n = g.apply(n, "map")
	}
	if g.complete(n); g.plain && !isPlain(g.nodes) {
		g.nodes = g.nodes[:before]
		g.branch()
	}
}

// complete adds a path from a node to the results.
func (g generator) complete(n node) {
	for range g.IntN(4) {
		ops := []string{
			"filter", "mapValues", "flatMapValues", "split", "merge", "selectKey", "selectKey", "map", "repartition", "fixedRepartition",
			"joinTable", "leftJoinTable", "joinGlobal", "joinVersioned",
		}
		if n.ordered {
			ops = append(ops, "joinStream", pick(g, "leftJoinStream", "outerJoinStream"))
		}
		if n.ordered && !n.rekeyed {
			ops = append(ops, "process", "compositeKeys")
		}
		n = g.apply(n, pick(g, ops...))
	}
	ops := []string{"to", "count", "reduce", "cogroup", "tumbling", "hopping", "session"}
	if n.ordered {
		ops = append(ops, "aggregate", "aggregate", "toTable", "toTable", "sliding")
	}
	if n.dense {
		ops = append(ops, "onWindowClose", "onWindowClose", "suppress", "suppressSessions")
	}
	if n.ID == 0 { // these read the round from a value
		ops = append(ops, "suppressTable", "leftJoinHalves", "outerJoinHalves")
	}
	if n = g.apply(n, pick(g, ops...)); n.storeKind() != "key-value" || n.is("suppressTable") {
		return // these write their results themselves
	}
	if !g.oneIn(3) {
		n = g.apply(n, pick(g, "regroup", "filterTable", "joinTables", pick(g, "foreignKeyJoin", "leftForeignKeyJoin")))
	}
	g.apply(n, "to")
}

// exhibit adds the branches of a trait.
func (g generator) exhibit(o trait) {
	switch input := g.nodes[0]; o {
	case suppress:
		g.apply(input, "suppress")
		g.apply(input, "suppressSessions")
		g.apply(input, "suppressTable")
	case outerJoinStream:
		g.apply(input, "outerJoinStream", "reduce", "to")
		g.apply(input, "leftJoinHalves")
		g.apply(input, "outerJoinHalves")
	case compositeKeys:
		g.apply(input, "compositeKeys", "reduce", "to")
	case fixedRepartition:
		fixed := g.apply(input, "fixedRepartition")
		g.nodes[fixed.ID].Partitions++ // no join follows that needs the size of the inputs
		g.apply(fixed, "reduce", "to")
	case foreignKeyJoin:
		table := g.apply(input, "toTable")
		g.apply(table, "foreignKeyJoin", "to")
		g.apply(table, "leftForeignKeyJoin", "to")
	case versionedTable:
		g.source("versionedTable", input.flow)
	case otherStoreBytes, otherPartitioner:
		g.apply(input, "count", "to")
	case otherJoinBytes:
		g.apply(input, "joinTable", "to")
	case lateRecords:
		windows := g.apply(input, "map", "tumbling")
		g.nodes[windows.ID].Grace = shortGrace
	case orderWithoutKeys:
		g.apply(input, "map", "aggregate", "to")
	}
}

// form adds the branch of a shape.
func (g generator) form(o shape) {
	input, rekey := g.nodes[0], pick(g, "selectKey", "map")
	if g.keyless {
		rekey = "map"
	}
	behindOddSize := func(op string) node {
		topic := g.apply(input, rekey, op)
		g.nodes[topic.ID].Partitions = oddSize
		return topic
	}
	switch o {
	case unloggedState:
		switch {
		case g.oneIn(2):
			input = behindOddSize("through")
		case g.keyless || g.oneIn(2):
			input = g.apply(input, rekey)
		}
		g.apply(input, "unloggedCount")
	case unloggedCache:
		if g.keyless {
			input = g.apply(input, rekey, "repartition")
		}
		g.apply(input, "cache", "reduce", "to")
	case scanning:
		if g.oneIn(2) {
			g.apply(behindOddSize("through"), "total")
		} else {
			g.apply(input, rekey, "repartition", "total")
		}
	case readsNeighbour: // only the input has one order of all keys
		g.apply(input, "neighbour", "selectKey", "reduce", "to")
	case ownTopic:
		g.complete(g.apply(input, rekey, "through"))
	case ownPartitioner:
		g.apply(behindOddSize("partitionedThrough"), "count", "to")
	}
}

func (s *scenario) String() string {
	return strings.Join([]string{
		fmt.Sprintf("%s, %s, %s keys, %s, partitions=%d scalings=%v threads=%d", s.protocol, s.guarantee, s.encoding, s.stores, s.partitions, s.scalings, s.threads),
		fmt.Sprintf("cached=%t keyless=%t librdkafka=%t wiped=%t releaseFirst=%t rewinds=%t", s.cached, s.keyless, s.librdkafka, s.wiped, s.releaseFirst, s.rewinds),
		fmt.Sprintf("trait=%q shape=%q", s.trait, s.shape),
		fmt.Sprint("first release: ", s.releases[0]),
		fmt.Sprint("second release: ", s.changes, s.releases[1]),
	}, "\n")
}
