package twin

import (
	"math/rand/v2"
	"slices"
)

// kind is a kind of operation. Its value is the name in reports.
type kind string

const (
	opProduce    kind = "produce"
	opProduceHot kind = "produce one key"
	opFlood      kind = "overflow the cache"
	opEndTxn     kind = "end a transaction"
	opFetch      kind = "fetch"
	opDrain      kind = "read to the end"
	opLanes      kind = "fetch lanes"
	opSeek       kind = "seek"
	opCommit     kind = "commit"
	opAudit      kind = "check committed offsets"
	opPause      kind = "pause"
	opIdle       kind = "idle"
	opDelete     kind = "delete records"
	opDeleteAll  kind = "delete all records"
	opCompact    kind = "compact"
	opElect      kind = "clean election"
	opLag        kind = "stop the follower"
	opUnclean    kind = "unclean election"
	opGrow       kind = "grow"
	opRestart    kind = "restart a daemon"
	opKill       kind = "kill a daemon"
	opKillAll    kind = "kill all daemons"
	opReplace    kind = "replace a daemon"

	// Only the model has these.
	opProduceRun  kind = "produce batches to merge"
	opProduceHuge kind = "produce a huge batch"
	opFilter      kind = "fetch key ranges"
	opAuditLanes  kind = "search lanes"
	opCrowd       kind = "fetch all at once"
)

// op is one operation. Its details (keys, limits, offsets) are drawn from seed when it is applied, so the sequence of operations does
// not depend on the answers.
type op struct {
	kind   kind
	reader int
	seed   uint64
	during []op // applied while this fetch waits
}

// disruptions are the operations that take seconds on a real Kafka. Each round has all of them, in random order.
var disruptions = []kind{
	opUnclean, opUnclean, opElect, opElect, opCompact, opCompact, opGrow, opRestart, opKill, opKillAll, opReplace, opFlood,
}

// ordinary has the other operations, each as often as its weight.
var ordinary = slices.Concat(
	slices.Repeat([]kind{opFetch}, 40), slices.Repeat([]kind{opProduce}, 16), slices.Repeat([]kind{opProduceHot}, 6),
	slices.Repeat([]kind{opSeek}, 8), slices.Repeat([]kind{opDrain}, 8), slices.Repeat([]kind{opEndTxn}, 6),
	slices.Repeat([]kind{opCommit}, 4), slices.Repeat([]kind{opAudit}, 3), slices.Repeat([]kind{opPause}, 4),
	slices.Repeat([]kind{opDelete}, 2), slices.Repeat([]kind{opLanes}, 12),
)

type generator struct {
	rng   *rand.Rand
	kinds []kind // ordinary ones
	ops   []op
}

// generate returns so many disruptions, with about between other operations for each. Those are the ordinary ones and the extra ones.
func generate(seed uint64, count, between int, extra ...kind) []op {
	g := &generator{rng: rand.New(rand.NewPCG(seed, 0)), kinds: slices.Concat(ordinary, extra)}
	var round []kind
	for range count {
		if len(round) == 0 {
			round = slices.Clone(disruptions)
			g.rng.Shuffle(len(round), func(i, j int) { round[i], round[j] = round[j], round[i] })
		}
		g.mix(between / 2)
		g.disrupt(round[0], between/2)
		round = round[1:]
	}
	g.all(opDrain)
	g.all(opLanes)
	g.all(opAudit)
	return g.ops
}

func (g *generator) op(k kind, reader int) op {
	return op{kind: k, reader: reader, seed: g.rng.Uint64()}
}

// add appends operations of one reader.
func (g *generator) add(reader int, kinds ...kind) {
	for _, k := range kinds {
		g.ops = append(g.ops, g.op(k, reader))
	}
}

// all appends an operation for each reader.
func (g *generator) all(k kind) {
	for _, reader := range g.rng.Perm(readerCount) {
		g.add(reader, k)
	}
}

// maybeWaiting appends operations, half of the time while a reader waits at the end.
func (g *generator) maybeWaiting(kinds ...kind) {
	reader := g.rng.IntN(readerCount)
	if g.rng.IntN(2) == 0 {
		g.add(reader, kinds...)
		return
	}
	fetch := g.op(opFetch, reader)
	for _, k := range kinds {
		fetch.during = append(fetch.during, g.op(k, reader))
	}
	if k := pick(g.rng, opFilter, opLanes); slices.Contains(g.kinds, k) && g.rng.IntN(5) < 2 {
		fetch.kind = k
		g.ops = append(g.ops, fetch, g.op(k, reader))
		return
	}
	g.ops = append(g.ops, g.op(opDrain, reader), fetch, g.op(pick(g.rng, opSeek, opFetch), reader))
}

func (g *generator) mix(count int) {
	for range count {
		switch k := pick(g.rng, g.kinds...); {
		case k == opDelete, k == opEndTxn, k == opProduce && g.rng.IntN(4) == 0:
			g.maybeWaiting(k)
		default:
			g.add(g.rng.IntN(readerCount), k)
		}
	}
}

// disrupt appends a disruption and the operations that make it matter.
func (g *generator) disrupt(k kind, length int) {
	if k == opUnclean {
		g.add(0, opLag)
		g.add(0, opProduce, opProduce, opProduce)
		g.mix(length / 2)
	}
	// Most virtual partitions fall silent, everything is read, and retention passes the readers after the disruption.
	silence := g.rng.IntN(2) == 0
	if silence {
		g.add(0, opProduceHot, opProduceHot)
		g.all(opDrain)
		for range 4 {
			g.add(g.rng.IntN(readerCount), opCommit)
		}
		g.add(0, opIdle)
	}
	switch {
	case k == opUnclean && g.rng.IntN(2) == 0: // the log grows past the readers before they notice
		g.maybeWaiting(k, opProduce, opProduce, opProduce, opProduce, opProduce, opProduce, opProduce, opProduce)
	case k == opFlood:
		g.add(0, k)
		g.add(g.rng.IntN(readerCount), opDrain, opSeek, opFetch, opDrain)
		g.add(0, opDeleteAll)
	default:
		g.maybeWaiting(k)
	}
	if silence {
		g.add(0, pick(g.rng, []kind{opDeleteAll}, []kind{opProduce, opDelete}, []kind{opProduce, opProduceHot, opIdle})...)
		if k == opUnclean {
			g.add(0, opProduceHot, opProduceHot, opProduceHot, opIdle)
		}
		if g.rng.IntN(2) == 0 {
			g.add(0, opProduce)
		}
		g.all(opFetch)
		g.all(opAudit)
	}
	g.mix(length / 4)
}
