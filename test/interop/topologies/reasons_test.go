package topologies

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A reason is one for which streams scale refuses.
type reason struct {
	name    string
	message string // a regular expression; its first group, if it has one, names a topic or a store
	guide   string // the words with which the guide lists it
	holds   func(claim) bool
	// flag returns the flag that an operator who knows the application would add, or "" if that would be false or change results.
	// The operator then keeps the tasks, if the refusal offers that.
	flag func(claim) string
}

// A claim is a refusal's statement about a release.
type claim struct {
	*run
	line string
	name string // of the topic or store
	node node   // to which that belongs
}

// hasOtherKeys reports whether a store's keys are not the bytes that its tasks read.
func (c claim) hasOtherKeys() bool {
	return c.node.is("compositeKeys") || c.spaced() && !c.node.repartitioned && !c.node.isSource()
}

// program returns --store-key for a store with composite keys, if StoreKeys.java writes record keys as its tasks read them.
func (c claim) program() string {
	store := fmt.Sprint("node", c.node.ID)
	return flagIf(c.node.is("compositeKeys") && (!c.spaced() || c.node.repartitioned), "--store-key="+store+"="+c.host.storeKeys(c.encoding))
}

// isPlacedByTheApplication reports whether a store lies behind a topic with a partitioner of the application's own.
func (c claim) isPlacedByTheApplication() bool { return c.nodes[c.node.From].is("partitionedThrough") }

func (c claim) mayGetLateRecords() bool {
	return (c.node.hasWindows() || c.node.is("versionedTable")) && (c.node.repartitioned || sharesPart(c.release, c.node, func(n node) bool {
		return n.repartitioned && n.is("joinVersioned") && n.With == c.node.ID
	}))
}

// offered returns a flag with the names that the refusal lists.
func (c claim) offered(flag string) string {
	return flag + "=" + strings.TrimSuffix(regexp.MustCompile(`add ` + flag + ` (\S+)`).FindStringSubmatch(c.line)[1], ".")
}

// processors returns the nodes that the refusal asks about.
func (c claim) processors() (nodes []node) {
	for name := range strings.SplitSeq(c.offered("--per-key"), ",") {
		nodes = append(nodes, c.nodes[nodeID(name)])
	}
	return nodes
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
		name: "a processor is not known to use only its key", message: `has processors of the application's own`, guide: "--per-key",
		holds: func(c claim) bool { return len(slices.DeleteFunc(c.processors(), node.hidesItsKind)) == 0 },
		flag: func(c claim) string {
			return flagIf(!slices.ContainsFunc(c.processors(), node.readsOtherKeys), c.offered("--per-key"))
		},
	},
	{
		name: "a store has no changelog", message: `the store (\S+) has no changelog`, guide: "stores without a changelog",
		holds: func(c claim) bool { return c.node.isUnlogged() },
		flag:  func(c claim) string { return flagIf(c.node.is("cache"), "--accept-state-loss="+c.name) },
	},
	{
		name: "the pause may empty a kept store", message: `the pause closes the kept tasks of the store (\S+),`, guide: "stores without a changelog",
		holds: func(c claim) bool { return c.node.isUnlogged() },
		flag:  func(c claim) string { return "--accept-state-loss=" + c.name }, // it is a cache, or on the disk of the one instance
	},
	{
		name: "a store without a changelog may have windows", message: `nothing shows whether the store (\S+) has windows`, guide: "--store NAME=key-value",
		holds: func(c claim) bool { return c.node.isUnlogged() },
		flag:  func(c claim) string { return "--store=" + c.name + "=key-value" },
	},
	{
		name: "the application writes an input", message: `the application writes its input (\S+) itself`, guide: "both writes and reads",
		holds: func(c claim) bool { return c.node.isOwnTopic() },
		flag:  func(c claim) string { return flagIf(c.node.is("through"), "--input="+c.name+"=resize") },
	},
	{
		name: "a new store may have windows", message: `the records of the new store (\S+) come through`, guide: "--store NAME=key-value",
		holds: func(c claim) bool {
			return sharesPart(c.release, c.node, func(n node) bool { return n.repartitioned || n.isForeignKeyJoin() }) ||
				slices.ContainsFunc(c.release, func(n node) bool { return n.isForeignKeyJoin() && n.With == c.node.ID })
		},
		flag: func(c claim) string {
			return "--store=" + c.name + "=" + cmp.Or(flagIf(c.node.hasWindows() || c.node.is("versionedTable"), "window"), "key-value")
		},
	},
	{
		name: "the keys of a new join are not proven", message: `no keys show yet whether the records of (\S+) would reach`, guide: "--input TOPIC=resize",
		holds: func(c claim) bool { return c.partitions == 1 || c.node.librdkafka },
		flag:  func(c claim) string { return flagIf(!c.spaced() || c.node.ID != 0, "--input="+c.name+"=resize") },
	},
	{
		name: "a new source is read with a kept one", message: `the new source (\S+) is read with \S+, which is kept`, guide: "--input TOPIC=keep",
		holds: func(c claim) bool {
			return c.protocol == "classic" && c.wholeParts(c.release)[parts(c.release)[c.node.ID]]
		},
		flag: func(c claim) string { return "--input=" + c.name + "=keep" },
	},
	{
		name: "the description lacks a topic", message: `the description lacks`, guide: "--assume-removed",
		holds: func(c claim) bool {
			return c.protocol == "classic" && !slices.Equal(c.release, c.releases[0]) && c.changes[0] != "keep"
		},
		flag: func(c claim) string { return c.offered("--assume-removed") },
	},
	{
		name: "a repartition topic may have a size or partitioner of its own", message: `cannot tell how the repartition topic (\S+) is partitioned`,
		guide: "has a repartition topic that the command asks about",
		holds: func(c claim) bool { return c.node.rekeyed || c.node.repartitioned },
		flag: func(c claim) string {
			return flagIf(!c.node.hasFixedSize(), "--repartition="+c.name+"=resize")
		},
	},
	{
		name: "a store's keys are not proven", message: `cannot tell how the store (\S+) is keyed`, guide: "cannot prove",
		holds: func(c claim) bool { return c.node.storeKind() != "" || c.node.is("compositeKeys", "versionedTable") },
		// The operator knows the code, not the bytes that producers write.
		flag: func(c claim) string {
			return cmp.Or(c.program(), flagIf(c.node.storeKind() != "" && !c.isPlacedByTheApplication(), c.declaration(c.name)))
		},
	},
	{
		name: "windows behind a repartition topic", message: `the store (\S+) has windows behind a repartition topic`, guide: "windows behind a repartition topic",
		holds: claim.mayGetLateRecords,
		// The flag covers all stores, so the writers of one with a short grace period must be kept.
		flag: func(c claim) string {
			short := c.node.shuffled && c.node.Grace == shortGrace
			return flagIf(c.trait != lateRecords || c.protocol == "streams" && !short, "--accept-late-records")
		},
	},
	{
		name: "a task has not committed", message: `--assume-earliest`, guide: "has no committed offset",
		holds: func(c claim) bool { return !c.isSettled() },
		flag:  func(claim) string { return "--assume-earliest" },
	},
	{
		name: "a store has other keys than its input", message: `the store (\S+) has other keys than its input`, guide: "other keys than its input",
		holds: claim.hasOtherKeys, flag: claim.program,
	},
	{
		name: "equal keys with different bytes", message: `the input (\S+) and the store \S+ have equal keys with different bytes`, guide: "equal keys with different bytes",
		holds: func(c claim) bool { return c.spaced() && c.node.ID == 0 },
	},
	{
		name: "equal keys with different bytes", message: `the inputs (\S+) and \S+ meet in a store, and have equal keys with different bytes`,
		guide: "equal keys with different bytes",
		holds: func(c claim) bool { return c.spaced() && strings.Contains(c.line, c.input(c.nodes[0])+" ") },
	},
	{
		name: "equal keys with different bytes", message: `the input (\S+) has equal keys with different bytes`, guide: "equal keys with different bytes",
		holds: func(c claim) bool { return c.spaced() && c.node.ID == 0 },
	},
	{
		name: "joined inputs have no key in common", message: `the (?:joined )?inputs (\S+) and \S+ have no key in common`, guide: "no key in common",
		holds: func(c claim) bool { return c.spaced() && strings.Contains(c.line, c.input(c.nodes[0])+" ") },
	},
	{
		name: "entries are not where the default partitioner puts them", message: `the topic (\S+) cannot be divided by key: .* not where the default partitioner`,
		guide: "entries in another partition than their key",
		holds: func(c claim) bool { return c.hasOtherKeys() || c.isPlacedByTheApplication() }, flag: claim.program,
	},
	{
		name: "a store has had a program", message: `the store (\S+) has keys of its own, so each`, guide: "--store-key",
		holds: operator("compositeKeys"), flag: claim.program,
	},
	{
		name: "a program's answers are not proven", message: `the input does not prove the owners of the store (\S+):`, guide: "--store-key",
		holds: operator("compositeKeys"), flag: func(c claim) string { return c.declaration(c.name) },
	},
	{
		name: "the producers have another partitioner", message: `the producers for the store (\S+) have another partitioner`, guide: "--assume-no-stream-partitioner",
		holds: func(c claim) bool { return c.librdkafka && c.partitions > 1 || c.isPlacedByTheApplication() },
		flag:  func(c claim) string { return flagIf(!c.isPlacedByTheApplication(), "--assume-no-stream-partitioner") },
	},
	{
		name: "a foreign-key join may be a left join", message: `the foreign-key join with the store (\S+) may be a left join`, guide: "foreign-key join",
		holds: func(c claim) bool { return c.node.is("leftForeignKeyJoin") && c.protocol == "classic" },
		flag:  func(c claim) string { return flagIf(c.trait != orderWithoutKeys, "--accept-unordered") },
	},
	{
		name: "each part must be kept", message: `keep leaves nothing to scale`, guide: "something is left to scale",
		holds: func(c claim) bool { return !c.mustScale(c.release) },
	},
	{name: "a versioned store", message: `the store (\S+) is versioned`, guide: "versioned", holds: operator("versionedTable")},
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

// answer requires that a line of a refusal has one of the listed reasons, and that it is true.
func (r *run) answer(line string) (flag string) {
	reason, claim := r.explain(line)
	require.NotNil(r.T, reason, "an unknown reason: %s", line)
	assert.True(r.T, reason.holds(claim), "this is not true of %v: %s", claim.node, line)
	if reason.flag != nil {
		flag = reason.flag(claim)
	}
	r.tally.add("lines of refusals", reason.name)
	return flag
}

func (r *run) declaration(store string) string {
	return "--store=" + store + "=" + r.nodes[nodeID(store)].kindOf(store)
}

// checkConsent fails the test unless the command has asked for consent wherever results could change, even if these do not.
func (r *run) checkConsent(p plan) {
	divided, part := map[int]bool{}, parts(r.release)
	for topic, before := range p.before {
		divided[r.reader(r.release, topic)] = p.tasks[topic] > before
	}
	for _, n := range r.release {
		if divided[part[0]] && n.shuffled && n.hasWindowsBehindRepartition() {
			assert.Contains(r.T, p.flags, "--accept-late-records")
		}
		if !divided[part[n.ID]] {
			continue
		}
		if n.hidesItsKind() {
			assert.Regexp(r.T, fmt.Sprintf(`--per-key=\S*(node%d\D|-%08[1]d\d\d)`, n.ID), p.flags)
		}
		if n.isUnlogged() {
			assert.Contains(r.T, p.flags, fmt.Sprint("--accept-state-loss=node", n.ID))
		}
		if n.isOwnTopic() {
			assert.Contains(r.T, p.flags, "--input="+r.subject.ownTopic(n)+"=resize")
		}
	}
}

// checkPlain requires that a plain application with sound keys needs no flag but --factor and --topology. Only producers with another
// partitioner cause a question, which no description can answer.
func (r *run) checkPlain(flags []string) {
	if !isPlain(r.releases[0]) || !slices.Equal(r.release, r.releases[0]) || r.spaced() {
		return
	}
	const other = "--assume-no-stream-partitioner"
	if r.librdkafka && r.partitions > 1 && slices.Equal(flags, []string{other}) {
		r.tally.add("scalings of plain applications", "with "+other)
	} else if assert.Empty(r.T, flags, "a plain application needs flags") {
		r.tally.add("scalings of plain applications", "without a flag")
	}
}

// explain finds the reason of a line of a refusal; nil if there is none, or the line names nothing of the scenario.
func (r *run) explain(line string) (*reason, claim) {
	c := claim{run: r, line: line}
	for _, known := range reasons {
		switch match := regexp.MustCompile(known.message).FindStringSubmatch(line); {
		case len(match) == 1:
			return &known, c
		case len(match) > 1:
			if id := nodeID(match[1]); id >= 0 && id < len(r.nodes) {
				c.name, c.node = match[1], r.nodes[id]
				return &known, c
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
