package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/attention"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// behindAfter is the age of the oldest record from which a group counts as behind. Healthy groups lag by their commit interval.
const behindAfter = 30 * time.Second

// overview is the first screen of groups describe. It answers an operator's questions without the daemon's own terms.
type overview struct {
	*httpapi.Group
	connection string // see [app.connectionFlags]
}

func (o overview) text() string {
	limit, next := o.limit()
	var b strings.Builder
	fmt.Fprintf(&b, "group %s: %s, %s\n", printable(o.Group.Group), o.State, plural(len(o.Members), "member"))
	for _, line := range [][2]string{{"runs:", o.place()}, {"rollback:", o.rollback()}, {"lag:", lagText(o.Group)}, {"limit:", limit}, {"next:", next}} {
		fmt.Fprintf(&b, "%-9s %s\n", line[0], printable(line[1]))
	}
	return b.String()
}

// command returns a line for a shell. As an argument, a name that begins with a dash would be taken for a flag.
func (o overview) command(name string, flags ...string) string {
	return strings.Join(append([]string{"coordinatord", name, "--group", attention.ShellWord(o.Group.Group)}, flags...), " ") + o.connection
}

func (o overview) onKafka() bool { return o.Home == httpapi.HomeKafka }

func (o overview) lanesOn() bool { return o.Lanes != nil && o.Lanes.Mode != lane.Off.String() }

func (o overview) isSplit() bool { return o.Lanes != nil && o.Lanes.Split > 0 }

// isMerging reports whether lanes are off, and the members still have some.
func (o overview) isMerging() bool { return o.isSplit() && !o.lanesOn() }

func (o overview) isStreams() bool {
	return o.Streams != nil || o.Protocol == consumerproto.StreamsAssignor
}

func (o overview) hasWorkers() bool {
	return o.Shared != nil && slices.ContainsFunc(o.Shared.Workers, func(w httpapi.Worker) bool { return !w.Plain })
}

// place says where the group runs. The reason of a group on the daemon is about its way back, so rollback has it.
func (o overview) place() string {
	switch {
	case o.Phase == home.TakingOver.String():
		return "on Kafka, and is moving to the daemon" + prefixed(": ", o.Reason)
	case o.onKafka():
		return "on Kafka" + prefixed(": ", o.Reason)
	case o.Phase == httpapi.PhaseBothSides:
		return "on the daemon and on Kafka"
	case o.isMerging():
		return fmt.Sprintf("on the daemon; lanes are off, with %s still split", plural(o.Lanes.Split, "partition"))
	case o.isSplit():
		return fmt.Sprintf("on the daemon, with %s split into %s", plural(o.Lanes.Split, "partition"), plural(o.Lanes.Lanes, "lane"))
	case o.lanesOn():
		return "on the daemon; lanes are on, and no partition is split"
	}
	return "on the daemon"
}

// rollback says whether the group can be deployed with Kafka's address now, and what that would cost.
func (o overview) rollback() string {
	if o.onKafka() {
		return "safe, since Kafka coordinates it"
	}
	verdict, cost := "", ""
	guarded := o.Phase == home.Guarded.String()
	switch {
	case o.Lanes != nil && o.Lanes.Spread > 0: // Kafka keeps one offset for a partition, which is that of the slowest lane
		cost = "; up to " + plural(int(o.Lanes.Spread), "committed record") + " would repeat now"
	case o.Lanes != nil:
		cost = "; no committed record would repeat now"
	}
	switch {
	case o.Scaling != nil:
		return "only by streams undo, since it is scaled"
	case o.Phase == home.Returning.String() && len(o.Members) > 0:
		verdict = "under way"
	case guarded && o.NeedsStop != "":
		verdict = "only once its members here have stopped, since " + o.NeedsStop
	case guarded && o.isMerging():
		verdict = "safe once its lanes have merged"
	case guarded && o.isSplit():
		verdict = "safe after lanes disable"
	case guarded:
		verdict = "safe"
	case len(o.Members) == 0 && o.Phase != httpapi.PhaseBothSides: // the mirror may be off or behind, and an export checks
		verdict = "safe after groups export, which gives Kafka its offsets"
	default:
		return "not safe: " + cmp.Or(o.Reason, "nothing would keep consumers at Kafka from processing the same records") + cost
	}
	if o.Reason != "" {
		verdict += " (" + o.Reason + ")"
	}
	if len(o.Views) > 0 {
		cost += "; Kafka has no views, so its consumers must read the real topic there, and records can repeat"
	}
	return verdict + cost
}

// limit says what holds the group back, and what to do about it. Whatever stops a group comes before what makes it slow.
func (o overview) limit() (limit, next string) {
	switch {
	case o.Phase == httpapi.PhaseBothSides:
		return "its members on both sides process the same records", "stop the consumers of one side"
	case o.Phase == httpapi.PhaseWaiting:
		return "its members have to wait: " + o.Reason, "end that cause; they then start by themselves"
	case o.Scaling != nil && o.Scaling.Stopped:
		return "it gets no tasks", "follow the line on its scaling below"
	case o.Scaling != nil && o.Scaling.Paused:
		return "it is paused for its scaling", "wait for streams scale to end"
	case o.Pause != nil:
		return "it is paused", o.command("groups resume")
	case o.State == httpapi.StateUnknown:
		return "not known", "grant the daemon's user the missing ACL"
	case o.State == "NotReady":
		return "the topics of its topology are missing, or do not fit it", "mend the topics that are named below"
	case len(o.Members) == 0 && firstRead(o.Stalls) != nil:
		limit, _ = o.stalled()
		return "it has no members, and " + limit, "if they keep crashing, see the advice below; otherwise start them"
	case len(o.Members) == 0:
		return "it has no members", "start its consumers, unless they assign partitions themselves"
	case slices.ContainsFunc(o.Members, func(m httpapi.Member) bool { return m.Silent }):
		return "a member has fallen silent, and its records wait until its session ends", "find it in the table below, and look for a crash in its log"
	case len(o.Stalls) > 0:
		return o.stalled()
	case o.isMerging():
		return "its lanes are being merged, and the faster ones may wait for the slowest", "wait; a note below names any cause that lasts"
	case o.Lanes != nil && o.Lanes.Rate != nil && o.Lanes.Rate.Reached:
		return rateText(o.Lanes.MaxRate), "for more, raise --max-rate of lanes enable"
	case o.isBehind() && o.LagUndecided:
		return "its oldest record waits for a producer's open transaction", "nothing, if the producer commits so seldom; otherwise look at it, or run kafka-transactions find-hanging"
	case o.isBehind():
		return o.bottleneck()
	case len(o.Parked) > 0:
		return "the records of " + plural(len(o.Parked), "parked key") + " wait for you", o.command("keys list")
	case o.LagError != "":
		return "not known without the lag", "see why the lag is unknown, and look again"
	case o.LagSeconds == nil && o.LagPartial || hasNoPosition(o.Group):
		return "not known without the lag", "coordinatord status" + o.connection
	}
	return "none; its oldest waiting record is less than " + behindAfter.String() + " old", "nothing"
}

func (o overview) isBehind() bool {
	switch {
	case o.LagSeconds != nil:
		return *o.LagSeconds >= behindAfter.Seconds()
	case o.LagRecords != nil:
		return *o.LagRecords > 0
	}
	return o.LagError == "" && o.Lag > 0
}

func (o overview) stalled() (limit, next string) {
	stall := firstRead(o.Stalls)
	if stall == nil {
		return o.Stalls[0].Unread, "look at Kafka's brokers"
	}
	return fmt.Sprintf("%s/%d does not advance from offset %d", stall.Topic, stall.Partition, stall.Offset),
		"look for a failing record in its consumer's log, and see the advice below"
}

// partitions returns how many members can get whole partitions. The range assignor gives the same members those of each topic.
func (o overview) partitions() (n int) {
	if o.Protocol != "range" {
		return len(o.Offsets) + len(o.Uncommitted)
	}
	byTopic := make(map[string]int)
	for i := range o.Offsets {
		byTopic[o.Offsets[i].Topic]++
	}
	for i := range o.Uncommitted {
		byTopic[o.Uncommitted[i].Topic]++
	}
	for _, count := range byTopic {
		n = max(n, count)
	}
	return n
}

// bottleneck is limit for a group that works, and is behind.
func (o overview) bottleneck() (limit, next string) {
	const more = "start more consumers"
	members, partitions := len(o.Members), o.partitions()
	switch {
	case o.isStreams():
		factor := int32(2)
		if o.Scaling != nil {
			factor *= o.Scaling.Factor
		}
		return "each task runs on one thread", "add threads until each task has one; then " + o.command("streams scale", fmt.Sprint("--factor ", factor), "--dry-run")
	case o.hasWorkers() && len(o.Shared.Notes) > 0:
		return o.Shared.Notes[0], "make the handler faster"
	case o.hasWorkers():
		return "the number of its workers", "start more workers"
	case len(o.Views) > 0 && members < partitions:
		return fmt.Sprintf("it has %s for %d partitions", plural(members, "consumer"), partitions), more
	case len(o.Views) > 0:
		return "each partition of its view has only one consumer", "create a view with a larger factor, and take the group there with views move"
	case o.onKafka() || !o.lanesOn():
		limit, next = "each partition has only one consumer", o.command("lanes enable")
		if o.onKafka() {
			next = "the group has to move to the daemon; meanwhile, " + o.command("lanes check")
		}
		if members < partitions {
			limit, next = fmt.Sprintf("it has %s for %d partitions", plural(members, "consumer"), partitions), more+"; to share a partition, "+next
		} else if o.Lanes != nil && !o.Lanes.BySetting && !o.onKafka() {
			limit, next = limit+", since you have switched lanes off", "nothing, or else "+next
		}
		if o.onKafka() {
			limit += ", unless a consumer hangs, which the daemon does not see on Kafka"
		}
		return limit, next
	}
	l := o.Lanes
	if i := slices.IndexFunc(l.Findings, func(f laneconfig.Finding) bool { return f.Kind != lane.Warning }); i >= 0 {
		return l.Findings[i].Text, o.command("lanes check")
	}
	if l.UsefulConsumers > 0 && l.UsefulConsumers <= members {
		return l.UsefulReason, "make the handler faster; more consumers would not end the backlog sooner"
	}
	if i := slices.IndexFunc(o.Members, func(m httpapi.Member) bool { return m.Reason != "" }); i >= 0 {
		return "a consumer has no work: " + o.Members[i].Reason, "look again in a minute; a note below names any cause that lasts"
	}
	if l.UsefulConsumers == 0 {
		return "the number of its consumers", more
	}
	return "the number of its consumers", fmt.Sprintf("%s; up to %d can be of use%s", more, l.UsefulConsumers, prefixed(", since ", l.UsefulReason))
}
