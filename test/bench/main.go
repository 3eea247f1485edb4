// Command bench measures the daemon beside a real Apache Kafka, both in one run, and prints one table: what was measured,
// both figures, their ratio with its spread, and whether the target holds. Kafka acknowledges a commit from the memory of its replicas; the daemon has it on disk.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == memberCommand {
		if err := runMember(os.Args[2:]); err != nil {
			fmt.Fprintln(os.Stderr, "bench member:", err)
			os.Exit(1)
		}
		return
	}
	only := flag.String("only", ".", "run the measurements whose name matches this regular expression")
	out := flag.String("out", "", "also write the table to this file")
	var o options
	flag.BoolVar(&o.quick, "quick", false, "short runs, to try the benchmark itself: the figures mean nothing")
	flag.IntVar(&o.shrink, "shrink", 1, "divide the topics, caches and durations of the rows of views, and the groups of the mirror, by this, from 1 to 10")
	flag.Uint64Var(&o.seed, "seed", 1, "draws the workloads of lane-random")
	flag.StringVar(&o.trace, "trace", "", "keep the daemons' logs and the timelines of members on lanes in this directory")
	flag.BoolVar(&o.acls, "acls", false, "give the shared broker an authorizer, so that the daemon checks the rights of each client")
	flag.StringVar(&o.binary, "daemon", "", "measure this binary, not one built from the source")
	flag.StringVar(&o.baseline, "baseline", "", "compare lane-commits with this binary, not with a group that has --force")
	flag.Parse()
	if o.shrink < 1 || o.shrink > 10 {
		fmt.Fprintln(os.Stderr, "bench: -shrink is a number from 1 to 10")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	held, err := run(ctx, *only, *out, o)
	stop()
	switch {
	case err != nil:
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	case !held:
		os.Exit(3)
	}
}

// measurement is one named part of the benchmark; it adds rows to the table.
type measurement struct {
	name string
	run  func(ctx context.Context, e *env) error
}

// laneLoads have handlers that sleep, so they run side by side. The longest come first.
var laneLoads = []measurement{
	{"lane-steady", onLanes(franz, laneSteady)},
	{"lane-lost", onLanes(franz, laneLost)},
	{"lane-lost-java", onLanes(java, laneLost)},
	{"lane-lost-librdkafka", onLanes(librdkafka, laneLost)},
	{"lane-slow-keys", onLanes(franz, sixSlowKeys.measure)},
	{"lane-oldest-librdkafka", onLanes(librdkafka, laneOldest)},
	{"lane-catch-up", onLanes(franz, laneCatchUp)},
	{"lane-sink", laneSink},
	{"lane-busy-librdkafka", onLanes(librdkafka, laneBusy)},
	{"lane-giant-librdkafka", onLanes(librdkafka, laneGiant)},
	{"lane-order-java", onLanes(java, laneOrder)},
	{"lane-order-librdkafka", onLanes(librdkafka, laneOrder)},
	{"lane-unequal", onLanes(franz, laneUnequal)},
	{"lane-hot", onLanes(franz, laneHot)},
	{"lane-hot-java", onLanes(java, laneHot)},
	{"lane-hot-librdkafka", onLanes(librdkafka, laneHot)},
	{"lane-catch-up-librdkafka", onLanes(librdkafka, laneCatchUp)},
	{"lane-grow", onLanes(franz, laneGrow)},
	{"lane-grow-java", onLanes(java, laneGrow)},
	{"lane-grow-librdkafka", onLanes(librdkafka, laneGrow)},
	{"lane-read", laneRead},
	{"lane-zipf", onLanes(franz, laneZipf)},
	{"lane-added-java", onLanes(java, laneAdded)},
	{"lane-short-kafka-python", onLanes(kafkaPython, shortForPython.measure)},
	{"lane-short-kafkajs", onLanes(kafkaJS, shortForKafkaJS.measure)},
	{"lane-slow-key", onLanes(franz, oneSlowKey.measure)},
}

var measurements = slices.Concat([]measurement{
	{"disk", disk},
	{"single-commits", commits},
	{"transactions", transactions},
	{"cluster-commits", withTrio((*trio).commits)},
	{"cluster-kills", withTrio((*trio).kills)},
	{"failover", failover},
	{"range-commits", rangeCommits},
	{"range-speed", rangeSpeed},
	{"range-many", rangeMany},
	{"range-times", rangeTimes},
	{"range-decide", rangeDecide},
	{"range-join", rangeJoin},
	{"range-size", rangeSize},
}, laneLoads, randomLoads, []measurement{
	{"lane-join", laneJoin},
	{"replay-running", replayRunning},
	{"lane-batches", laneBatches},
	{"lane-rate", withTrio((*trio).laneRate)},
	{"lane-commits", laneCommits},
	{"fast-lanes", fastLanes},
	{"fast-views", fastViews},
	{"fast-codecs", fastCodecs},
	{"slow-broker", slowBroker},
	{"idle-requests", idleRequests},
	{"streams-join", streamsJoin},
	{"streams-pause", streamsPause},
	{"streams-speed", streamsSpeed},
	{"streams-scale-speed", inStore.scaleSpeed},
	{"streams-scale-pause", inStore.scalePause},
	{"streams-scale-backup", inStore.backupPause},
	{"streams-undo", inStore.undoSpeed},
	{"streams-scale-memory", inStore.scaleMemory},
	{"streams-scale-buffer-speed", inBuffer.scaleSpeed},
	{"streams-scale-buffer-pause", inBuffer.scalePause},
	{"streams-scale-buffer-memory", inBuffer.scaleMemory},
	{"heartbeats", heartbeats},
	{"rebalance", rebalance},
	{"members", manyMembers},
	{"small-requests", smallRequests},
	{"gateway", gateway},
	{"view-rate", viewRate},
	{"view-cpu", viewCPU},
	{"view-sent", viewSent},
	{"view-speeds", viewSpeeds},
	{"view-memory", viewMemory},
	{"view-soak", viewSoak},
	{"memory-mixed", memoryMixed},
	{"memory-connections", memoryConnections},
	{"memory-brokers", memoryBrokers},
	{"security", security},
	{"restart", restart},
	{"guards", guards},
	{"mirror", mirror},
	{"soak", soak},
	// These come last, as they leave Kafka with many partitions.
	{"consumer", consumerProtocol},
	{"memory-consumers", memoryConsumers},
	{"large-groups", largeGroups},
	{"lane-many-groups", manyGroupsOnLanes.measure},
	{"lane-many-members", manyMembersOnLanes.measure},
	{"idle-partitions", idlePartitions},
	{"view-tail", viewTail},
	{"view-read", viewRead},
	{"view-connections", viewConnections},
})

// alsoSelects has the measurements that a name selects beside its own.
var alsoSelects = map[string][]string{
	"views":           {"view-rate", "view-cpu", "view-sent", "view-speeds", "view-memory", "large-groups", "view-tail", "view-read", "view-connections"},
	"view-conditions": {"memory-mixed", "view-memory", "view-read", "view-connections"},
	"commits":         {"disk", "single-commits", "cluster-commits", "range-commits", "range-join", "small-requests"},
	"lanes":           append(namesOf(laneLoads), "lane-join", "lane-batches", "lane-rate", "lane-commits", "lane-many-groups", "lane-many-members"),
	"lane-loads":      namesOf(laneLoads),
	"lane-random":     namesOf(randomLoads),
	"memory":          {"memory-mixed", "memory-connections", "memory-brokers", "memory-consumers"},
	"fast":            {"fast-lanes", "fast-views", "fast-codecs"},
	"idle":            {"idle-requests", "idle-partitions"},
	"streams":         {"streams-join", "streams-pause", "streams-speed", "streams-scale-speed", "streams-scale-pause", "streams-scale-memory", "streams-scale-buffer-speed", "streams-scale-buffer-pause", "streams-scale-buffer-memory"},
	"cluster":         {"cluster-commits", "cluster-kills"},
	"gateway":         {"small-requests"},
	"range-speed":     {"range-many"},
	"range-decide":    {"range-join"},
}

func selected(match *regexp.Regexp, name string) bool {
	for set, names := range alsoSelects {
		if match.MatchString(set) && slices.Contains(names, name) {
			return true
		}
	}
	return match.MatchString(name)
}

func run(ctx context.Context, only, out string, o options) (held bool, err error) {
	match, err := regexp.Compile(only)
	if err != nil {
		return false, err
	}
	e, err := newEnv(ctx, o)
	if err != nil {
		return false, err
	}
	defer e.close()
	chosen := slices.DeleteFunc(slices.Clone(measurements), func(m measurement) bool { return !selected(match, m.name) })
	failed := []error{e.measureAll(ctx, chosen)}
	text := e.table.String()
	fmt.Print(text)
	if out != "" {
		if err := os.WriteFile(out, []byte(text), 0o644); err != nil {
			failed = append(failed, err)
		}
	}
	return e.table.held(), errors.Join(failed...)
}
