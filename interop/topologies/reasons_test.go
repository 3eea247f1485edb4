package topologies

import (
	"regexp"
	"slices"
	"strconv"
)

// A reason is one for which streams scale refuses.
type reason struct {
	name    string
	message string // a regular expression; its first group, if it has one, names a topic or a store
	guide   string // the words with which the guide lists it
	holds   func(claim) bool
	// flag returns the flag that an operator who knows the application would add, or "" if that would be false or change results.
	flag func(claim) string
}

// A claim is a refusal's statement about a release.
type claim struct {
	*scenario
	release []node
	name    string // of the topic or store
	node    node   // to which that belongs
}

func (c claim) has(op string) bool {
	return slices.ContainsFunc(c.release, func(n node) bool { return n.is(op) })
}

// hasOtherKeys reports whether a store's keys are not the bytes that its tasks read.
func (c claim) hasOtherKeys() bool {
	return c.node.is("compositeKeys") || c.spaced() && !c.node.repartitioned && !c.node.isSource()
}

func operator(op string) func(claim) bool { return func(c claim) bool { return c.node.is(op) } }

func flagIf(truthful bool, flag string) string {
	if truthful {
		return flag
	}
	return ""
}

var reasons = []reason{
	{
		name: "the classic protocol hides the topology", message: `cannot see the topology`, guide: "uses the classic protocol",
		holds: func(c claim) bool { return c.protocol == "classic" },
		flag:  func(c claim) string { return flagIf(!c.has("versionedTable"), "--assume-plain-topology") },
	},
	{
		name: "a repartition topic may have a size or partitioner of its own", message: `cannot tell how the repartition topic (\S+) is partitioned`,
		guide: "has a repartition topic that the command asks about",
		holds: func(c claim) bool { return c.node.rekeyed || c.node.repartitioned || c.node.is("foreignKeyJoin") },
		flag: func(c claim) string {
			return flagIf(!c.node.is("fixedRepartition", "foreignKeyJoin"), "--repartition="+c.name+"=resize")
		},
	},
	{
		name: "a store's keys are not proven", message: `cannot tell how the store (\S+) is keyed`, guide: "cannot prove",
		holds: func(c claim) bool { return c.node.storeKind() != "" || c.node.is("compositeKeys") },
		// The operator knows the code, not the bytes that producers write.
		flag: func(c claim) string {
			return flagIf(c.node.storeKind() != "", "--store="+c.name+"="+c.node.kindOf(c.name))
		},
	},
	{
		name: "windows behind a repartition topic", message: `the store (\S+) has windows behind a repartition topic`, guide: "windows behind a repartition topic",
		holds: func(c claim) bool { return c.node.hasWindowsBehindRepartition() },
		flag:  func(c claim) string { return flagIf(c.obstacle != lateRecords, "--accept-late-records") },
	},
	{
		name: "records without a key", message: `the input (\S+) has records without a key`, guide: "records without a key",
		holds: func(c claim) bool { return c.keyless && c.node.ID == 0 },
		flag:  func(c claim) string { return flagIf(c.obstacle != orderWithoutKeys, "--accept-unordered") },
	},
	{
		name: "a store has other keys than its input", message: `the store (\S+) has other keys than its input`, guide: "other keys than its input",
		holds: claim.hasOtherKeys,
	},
	{
		name: "equal keys with different bytes", message: `the input (\S+) and the store \S+ have equal keys with different bytes`, guide: "equal keys with different bytes",
		holds: func(c claim) bool { return c.spaced() && c.node.ID == 0 },
	},
	{
		name: "joined inputs have no key in common", message: `the (?:joined )?inputs (\S+) and \S+ have no key in common`, guide: "no key in common",
		holds: func(c claim) bool { return c.spaced() && c.node.ID == 0 },
	},
	{
		name: "entries are not where the default partitioner puts them", message: `the topic (\S+) cannot be divided by key: .* not where the default partitioner`,
		guide: "entries in another partition than their key", holds: claim.hasOtherKeys,
	},
	{name: "a foreign-key join", message: `the store (\S+) cannot be divided by key: .*foreign-key`, guide: "foreign-key joins", holds: operator("foreignKeyJoin")},
	{name: "a versioned store", message: `the store (\S+) is versioned`, guide: "versioned stores", holds: operator("versionedTable")},
	{
		name: "a repartition topic of fixed size", message: `the repartition topic (\S+) has a fixed size`, guide: "a repartition topic of fixed size",
		holds: operator("fixedRepartition"),
	},
	{
		name: "a repartition topic of fixed size", message: `would not start with the factor \d+: Existing topic (\S+) has different number of partitions`,
		guide: "a repartition topic of fixed size",
		holds: func(c claim) bool {
			return c.node.is("fixedRepartition") || c.nodes[c.node.From].is("fixedRepartition")
		},
	},
}

// explain finds the reason of a line of a refusal; nil if there is none, or the line names nothing of the scenario.
func (s *scenario) explain(line string, release []node) (*reason, claim) {
	c := claim{scenario: s, release: release}
	for _, r := range reasons {
		switch match := regexp.MustCompile(r.message).FindStringSubmatch(line); {
		case len(match) == 1:
			return &r, c
		case len(match) > 1:
			if id := nodeID(match[1]); id >= 0 && id < len(s.nodes) {
				c.name, c.node = match[1], s.nodes[id]
				return &r, c
			}
		}
	}
	return nil, c
}

// nodeName matches a given name, or a generated one, whose hundreds are the node's id.
var nodeName = regexp.MustCompile(`(?:node|input)(\d+)|-(\d{8})\d\d`)

// nodeID returns the node of a topic or a store, or -1.
func nodeID(name string) int {
	match := nodeName.FindStringSubmatch(name)
	if match == nil {
		return -1
	}
	id, _ := strconv.Atoi(match[1] + match[2])
	return id
}
