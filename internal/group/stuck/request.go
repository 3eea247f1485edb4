package stuck

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// ChangePark answers an operator's request for a group of any kind, which need not be loaded. pl is nil unless it has lanes.
func ChangePark(g *kind.Group, pl *lanes.Planner, c *event.ChangePark) {
	g.Leader.Delayed++
	changePark(g, pl, c, image.ParkedByOperator, func(result event.ChangeParkResult) {
		g.Leader.Delayed--
		g.Leader.Reply(c.Req, result)
	})
}

// changePark checks a request, and proposes it. It calls done once, for a refusal before it returns.
func changePark(g *kind.Group, pl *lanes.Planner, c *event.ChangePark, cause image.ParkCause, done func(event.ChangeParkResult)) {
	changes, refusal := parkChanges(g, pl, c, cause)
	if changes == nil {
		done(refusal)
		return
	}
	failed := func(code image.Code) { done(event.ChangeParkResult{Code: code}) }
	g.Leader.Propose(&image.ParkUpdate{Group: g.Name, Time: g.Leader.Wall, Changes: changes}, &kind.Waiter{Failed: failed, Abandoned: failed, Committed: func(o image.Outcome) {
		if o.Stale {
			done(refusePark("the parked keys have changed meanwhile, and nothing was done; list them, and try again"))
			return
		}
		by := "the probe"
		if c.CopiedTo != "" {
			by = "the policy, after a copy to " + c.CopiedTo
		} else if cause == image.ParkedByOperator {
			by = "user " + strconv.Quote(c.User)
		}
		for i := range changes {
			noticePark(g, &changes[i], "by "+by)
		}
		done(event.ChangeParkResult{})
		g.LaneState.Tables.Wake(g.Name)
	}})
}

func refusePark(format string, args ...any) event.ChangeParkResult {
	return event.ChangeParkResult{Code: image.InvalidRequest, Message: fmt.Sprintf(format, args...)}
}

// parkChanges returns the changes that a request asks for, or nil and the refusal.
func parkChanges(g *kind.Group, pl *lanes.Planner, c *event.ChangePark, cause image.ParkCause) ([]image.ParkChange, event.ChangeParkResult) {
	t := g.Leader.Durable.Topic(c.Topic)
	switch {
	case g.Image == nil:
		return nil, event.ChangeParkResult{Code: image.GroupIDNotFound, Message: "the daemons have no such group"}
	case g.LaneState.Releases[g.Name] != nil && (c.Op == image.OpPark || !g.LaneState.Releases[g.Name].Waits): // a return may wait for the end of a park
		return nil, event.ChangeParkResult{Code: image.RebalanceInProgress, Message: "the group is giving its offsets to Kafka"}
	case c.Op == image.OpRetry && c.Topic == "":
		return retriesOf(g.Image.Parked()), refusePark("the group has no parked key")
	case c.OrderBy != "" && c.OrderBy != g.LaneState.Order(g.Name).OrderBy():
		return nil, refusePark("the group has --order-by %s, and the command has found the key by another rule; repeat it, with the daemon's release",
			g.LaneState.Order(g.Name).OrderBy())
	case !t.Exists():
		refusal := refusePark("the group does not read topic %.250q", c.Topic)
		refusal.NeedsCommit = c.Op == image.OpPark && len(g.Image.Members) == 0 && g.LaneState.Mode(g.Name).Enabled()
		return nil, refusal
	case c.ID != image.TopicID{} && c.ID != t.ID:
		return nil, refusePark("topic %s has been recreated meanwhile", t.Name)
	case c.Partition < 0 || c.Partition >= t.Partitions:
		return nil, refusePark("topic %s has no partition %d", t.Name, c.Partition)
	}
	change := parkChangeOf(c.Op, layout.NewKey(t.Name, t.ID, c.Partition), c.Slot)
	pi, park := g.Image.ParkAt(&change)
	follows := park != nil && park.Cause == image.ParkedWithJoined && g.Image.Ranges.ParkOrigin(c.Partition, c.Slot) != ""
	switch slot := slotText(&change); {
	case c.NoRetry && !g.Leader.Config.Reached(version.V2):
		return nil, refusePark("%s", lane.OptionTooEarly)
	case c.Op == image.OpPark && park != nil && park.Cause != image.ParkedWithJoined && c.NoRetry && park.Attempts.Stage != lane.Manual:
		change.Op, change.Attempts.Stage = image.OpAttempt, lane.Manual
		change.To, change.Until = park.DeliverBelow, min(park.DeliverUntil, g.Leader.Wall)
	case c.Op == image.OpPark && park != nil && park.Cause != image.ParkedWithJoined:
		return nil, refusePark("%s is parked already", slot)
	case c.Op == image.OpPark:
		if why := whyNotParked(g, pl, &change); why != "" {
			refusal := refusePark("%s", why)
			refusal.NeedsCommit = why == noCommitText(layout.NewKey(t.Name, t.ID, c.Partition))
			return nil, refusal
		}
		// The slot is meant by the new rule, whose record has to come first.
		if g.LaneState.OrderStep(g.Name) == kind.OrderAdopts && (g.Image.IsRange() || !g.LaneState.AdoptOrder(g.Name)) {
			return nil, event.ChangeParkResult{Code: image.RebalanceInProgress, Message: "the order of the group's lanes is changing"}
		}
		change.Cause, change.Offset = cause, max(c.Offset, -1)
		if c.NoRetry {
			change.Attempts.Stage = lane.Manual
		}
		if c.Offset < 0 {
			change.First, change.FirstKnown = min(max(c.First, 0), math.MaxInt64-1), true
		}
	case c.Op != image.OpRetry && c.Op != image.OpSkip && c.Op != image.OpDeliver:
		return nil, refusePark("the operation %d is not known", c.Op)
	case park == nil:
		return nil, refusePark("%s is not parked", slot)
	case c.Op == image.OpRetry && follows:
		return nil, refusePark("%s is parked with the joined topic %s; retry the key there", slot, g.Image.Ranges.ParkOrigin(c.Partition, c.Slot))
	case c.Op == image.OpDeliver && (c.For <= 0 || c.To <= 0):
		change.Until = min(park.DeliverUntil, g.Leader.Wall)
	case c.Op == image.OpDeliver:
		if refusal := checkDelivery(g, pi, *park); refusal.Code != image.None {
			return nil, refusal
		}
		change.From, change.To = pi.Frontier.At(c.Slot).Offset, c.To
		change.Until = g.Leader.Wall + min(c.For, maxDelivery).Milliseconds()
	case c.Op == image.OpSkip:
		if refusal := checkSkip(g, pi, *park, c); refusal.Code != image.None {
			refusal.Message = slot + " " + refusal.Message
			return nil, refusal
		}
		change.From, change.To = c.From, c.To
		if c.CopiedTo != "" {
			change.Attempts, change.MaxSkips = park.Attempts, int32(g.LaneState.Options(g.Name).SkipsPerHour())
		}
		if !c.Stay && !follows {
			return []image.ParkChange{change, parkChangeOf(image.OpRetry, layout.KeyOf(pi), c.Slot)}, event.ChangeParkResult{}
		}
	}
	return []image.ParkChange{change}, event.ChangeParkResult{}
}

func checkSkip(g *kind.Group, pi *image.PartitionImage, park image.Park, c *event.ChangePark) event.ChangeParkResult {
	switch at := pi.Frontier.At(park.Slot).Offset; {
	case !g.Image.Released(pi, park), g.Image.AssignsWhole() && (g.State == kind.StatePreparing || g.State == kind.StateCompleting): // a new member may read it
		return event.ChangeParkResult{Code: image.RebalanceInProgress, Message: "has yet to be released by its member"}
	case g.Image.Uncommitted(pi):
		return refusePark("has no committed offset")
	case at >= c.To:
		return refusePark("is at offset %d, so the records below %d do not wait any more; nothing was dropped", at, c.To)
	case at < c.From:
		return refusePark("has gone back to offset %d, so records below %d may wait too; nothing was dropped", at, c.From)
	case c.CopiedTo != "":
		return checkBlame(g, c)
	}
	return event.ChangeParkResult{}
}

// whyNotParked returns why a new park could not take effect, as far as that is known; "" if it could.
func whyNotParked(g *kind.Group, pl *lanes.Planner, c *image.ParkChange) string {
	key := layout.NewKey(c.Topic, c.ID, c.Partition)
	pi, _ := g.Image.ParkAt(c)
	_, committed := g.Image.Committed(key.Topic, key.ID, key.Partition)
	enabled := g.LaneState.ConfiguredMode(g.Name).Enabled()
	switch unfit := lanes.Unfit(g); {
	case g.Image.IsStreams():
		return "a streams group cannot park keys: its tasks own whole partitions"
	case layout.ViewAmong(&g.Leader.Config, []string{key.Topic}) != "":
		return key.Topic + " is a view, whose keys cannot be parked"
	case unfit != "":
		return "the group cannot have lanes: " + unfit
	case !enabled && !ReadByWorkers(g, key.Topic, pi):
		return "the group has no lanes; switch them on first (coordinatord lanes enable)"
	case g.Image.CountParks() >= image.MaxParks:
		return "the group has reached the limit of " + strconv.Itoa(image.MaxParks) + " parked keys; retry or skip some"
	case rangesOf(pi)+2 > lanes.MaxPerPartition(&g.Leader.Config):
		return key.String() + " has reached the limit of " + strconv.Itoa(lanes.MaxPerPartition(&g.Leader.Config)) +
			" key ranges (group.keyrange.max.ranges, group.keyrange.max.steps); retry or skip some keys"
	case !committed:
		return cmp.Or(lanes.FindingAgainstCut(g, key), noCommitText(key))
	case !enabled:
		return ""
	}
	return lanes.WhyNoLaneFor(g, pl, key, pi, c.Slot)
}

func noCommitText(key layout.Key) string {
	return "the group has not committed an offset of " + key.String() + ", so it cannot be split; stop the members, and set one " +
		"(coordinatord groups reset-offsets)"
}

// ReadByWorkers reports whether a partition, whose frontier may be nil, goes to workers. An empty group counts by its last members.
func ReadByWorkers(g *kind.Group, topic string, pi *image.PartitionImage) bool {
	s := g.Image.Ranges
	switch {
	case s == nil:
		return false
	case len(g.Image.Members) == 0:
		return s.NextWorker > 0 && s.Generation == g.Image.Generation && g.Leader.Durable.LaneMode(g.Name) != lane.Off
	}
	return (pi == nil || !s.PlainHolds(pi)) &&
		slices.ContainsFunc(s.Members, func(m image.RangeMember) bool { return !m.Plain && slices.Contains(m.Topics, topic) })
}

// rangesOf returns the number of ranges that a partition, which may be nil, has once its parks have taken effect.
func rangesOf(pi *image.PartitionImage) (n int) {
	for r := range pi.Cut() {
		n += len(layout.Around(r, pi.ParksIn(r)))
	}
	return n
}

func parkChangeOf(op image.ParkOp, key layout.Key, slot uint32) image.ParkChange {
	return image.ParkChange{Op: op, Topic: key.Topic, ID: key.ID, Partition: key.Partition, Slot: slot, Offset: -1}
}

func retriesOf(slots []image.ParkedSlot) (changes []image.ParkChange) {
	for _, s := range slots {
		changes = append(changes, parkChangeOf(image.OpRetry, layout.NewKey(s.Topic, s.ID, s.Partition), s.Slot))
	}
	return changes
}

func slotText(c *image.ParkChange) string {
	return fmt.Sprintf("slot %08x of %s-%d", c.Slot, c.Topic, c.Partition)
}

func slotSubject(c *image.ParkChange) event.Subject {
	return event.AboutPartition(c.Topic, c.Partition).InSlot(c.Slot)
}

func noticePark(g *kind.Group, c *image.ParkChange, why string) {
	n := event.Notice{Group: g.Name, Generation: g.Generation, Subject: slotSubject(c), Reason: slotText(c), Count: int(c.Lost)}
	switch c.Op {
	case image.OpPark:
		n.Kind = event.KeyParked
		if c.Offset >= 0 {
			n.Subject = n.Subject.At(c.Offset)
			n.Reason += fmt.Sprintf(", for the record at offset %d", c.Offset)
		}
	case image.OpRetry:
		n.Kind = event.KeyRetried
	case image.OpDeliver:
		if c.To > 0 {
			n.Kind = event.KeyRetried
			n.Reason += ", in part"
		} else {
			n.Kind = event.KeyParked
			n.Reason += ", again in full"
		}
	case image.OpSkip:
		n.Kind = event.KeySkipped
		if c.MaxSkips > 0 {
			n.Kind = event.RecordDiverted
		}
	case image.OpAttempt:
		n.Kind, n.Reason = event.KeyParked, n.Reason+", without retries"
	case image.OpLose:
		n.Kind = event.ParkedRecordsGone
	}
	if c.To > 0 && c.Op != image.OpAttempt {
		n.Subject = n.Subject.Between(c.From, c.To)
		n.Reason += fmt.Sprintf(", offsets %d to %d", c.From, c.To-1)
	}
	n.Reason += ": " + why
	g.Leader.Notice(n)
}

// maxDelivery bounds a delivery whose operator is gone.
const maxDelivery = time.Hour

// checkDelivery returns the refusal of a delivery that cannot work, or the zero result.
func checkDelivery(g *kind.Group, pi *image.PartitionImage, park image.Park) event.ChangeParkResult {
	hold := lane.Hold{Group: g.Name, Partition: pi.Partition, Ranges: []keyrange.Range{park.Range()}}
	for i := range g.Image.Members {
		hold.Clients = append(hold.Clients, g.LaneState.Client(g.Image.Members[i].Client))
	}
	switch subscribed := g.Image.Subscribed(); {
	case len(g.Image.Members) == 0 || !subscribed.Unknown && !subscribed.Has(pi.Topic):
		return refusePark("no member reads %s; start the consumers, which do not get a parked key", pi.Topic)
	case ReadByWorkers(g, pi.Topic, pi):
		return refusePark("workers fetch the whole partition, so the daemon cannot stop them before a record")
	case g.Leader.Durable.StopsOthers(pi.Topic, pi.ID, &hold):
		return refusePark("another group with the same client id and host reads the key's lane, and would be stopped too")
	}
	return event.ChangeParkResult{}
}
