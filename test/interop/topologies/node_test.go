package topologies

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A node is an operator of the DSL. Composer.java reads the exported fields.
type node struct {
	ID         int
	Op         string
	From, With int  // the ids of its operands
	Named      bool // otherwise Kafka Streams generates the names of its topics
	Grace      time.Duration
	Partitions int  // of a repartition topic of fixed size, or a topic of the application's own
	beginsPart bool // it reads its first operand from a repartition topic, or a topic of the application's own
	flow
}

// flow describes the records that leave a node. An operator is chosen only if its final results then do not depend on the tasks' pace.
type flow struct {
	FirstKey, Keys int
	librdkafka     bool // they are where its default partitioner has put them
	ordered        bool // the records of each key have one possible order
	dense          bool // each key has a record in each round, and each task sees the rounds in order
	rekeyed        bool // the key has changed since the last repartition topic
	repartitioned  bool // the records have passed a repartition topic
	shuffled       bool // they have done so with a new key, so a task gets those of several tasks
}

func (n node) is(ops ...string) bool { return slices.Contains(ops, n.Op) }

func (n node) isSource() bool { return n.is("stream", "table", "versionedTable", "globalTable") }

func (n node) isForeignKeyJoin() bool { return n.is("foreignKeyJoin", "leftForeignKeyJoin") }

// hidesItsKind reports whether the node has a processor of its own, or one with a given name.
func (n node) hidesItsKind() bool {
	return n.is("process", "compositeKeys", "joinVersioned", "cache") || n.readsOtherKeys() ||
		n.Named && n.is("suppress", "suppressSessions", "suppressTable", "leftForeignKeyJoin")
}

func (n node) readsOtherKeys() bool { return n.is("total", "neighbour") }

func (n node) isUnlogged() bool { return n.is("unloggedCount", "cache") }

// isOwnTopic reports whether the node writes a topic that its operator has created, and reads it again.
func (n node) isOwnTopic() bool { return n.is("through", "partitionedThrough") }

// isObstacle reports whether the node's part cannot be divided, whatever its input.
func (n node) isObstacle() bool {
	return n.is("fixedRepartition", "versionedTable", "unloggedCount", "partitionedThrough") || n.readsOtherKeys()
}

// isPlain reports whether a release has only the DSL's keyed operators with their usual stores, and no repartition topic or Named node.
// A name for a store is not one for its node.
func isPlain(release []node) bool {
	return !slices.ContainsFunc(release, func(n node) bool { return n.hidesItsKind() || n.isObstacle() || n.beginsPart || n.isForeignKeyJoin() })
}

// resultPrefixes returns the beginnings of the node's results. The last is that of the ones that an outer join holds back.
func (n node) resultPrefixes() []string {
	return []string{fmt.Sprintf("entry of node %d:", n.ID), fmt.Sprintf("record of node %d:", n.ID), fmt.Sprintf("record with a delay, of node %d:", n.ID)}
}

func (n node) hasFixedSize() bool { return n.is("fixedRepartition") }

func has(release []node, ops ...string) bool {
	return slices.ContainsFunc(release, func(n node) bool { return n.is(ops...) })
}

// storeKind returns the true value of --store for the node's stores, or "" if it has none with the keys of its records.
func (n node) storeKind() string {
	switch n.Op {
	case "table", "process", "count", "reduce", "aggregate", "toTable", "cogroup", "regroup", "filterTable", "joinTables", "suppressTable",
		"unloggedCount", "total", "neighbour":
		return "key-value"
	case "tumbling", "hopping", "sliding", "onWindowClose", "suppress", "joinStream", "leftJoinStream", "outerJoinStream", "leftJoinHalves", "outerJoinHalves":
		return "window"
	case "session", "suppressSessions":
		return "session"
	}
	return ""
}

// kindOf is storeKind for one of the node's stores.
func (n node) kindOf(store string) string {
	switch {
	case n.is("compositeKeys"):
		return "program"
	case strings.Contains(strings.ToLower(store), "shared"):
		return "outer-join"
	case n.is("suppress") && strings.Contains(strings.ToLower(store), "suppress"):
		return "suppressed-window"
	}
	return n.storeKind()
}

func (n node) hasWindows() bool { return n.storeKind() == "window" || n.storeKind() == "session" }

func (n node) hasWindowsBehindRepartition() bool { return n.repartitioned && n.hasWindows() }

func (n node) String() string {
	switch {
	case n.isSource():
		return fmt.Sprintf("%d=%s", n.ID, n.Op)
	case n.With != 0:
		return fmt.Sprintf("%d=%s(%d,%d)", n.ID, n.Op, n.From, n.With)
	}
	return fmt.Sprintf("%d=%s(%d)", n.ID, n.Op, n.From)
}
