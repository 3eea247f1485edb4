package sim

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// In some episodes of lanes with parks or probes, the group has a policy for bad records. Only a bad record may be blamed, and the
// leader then asks for its skip, late or twice.

// retriesWorld selects those episodes for a run.
const retriesWorld = "retries"

const deadLetterTopic = "dead"

// retriedWithin is how long the consumers may stay unmended, so that a bad record gets all its attempts.
const retriedWithin = 2 * time.Minute

func hasRetries(seed uint64) bool {
	return isSteered(seed) && (hasParks(seed) || hasProbes(seed)) && newDice(seed, 64).chance(750)
}

func withRetries(ep *Episode) *Episode {
	ep.Setting.Lanes.Retries = hasRetries(ep.Seed) && ep.has(OpPark, OpPoison, OpOutage)
	return ep
}

// policy returns the episode's policy for bad records.
func (l *laneWorld) policy() (policy lane.Retries) {
	if !l.w.ep.Setting.Lanes.Retries {
		return policy
	}
	policy = lane.Retries{RetryAfter: []time.Duration{time.Second, time.Second, 3 * time.Second}, SkipTo: deadLetterTopic}
	for _, t := range l.w.kafka.topics {
		if t != nil {
			policy.SkipFrom = append(policy.SkipFrom, t.name)
		}
	}
	return policy
}

// retriesBadRecord tells whether the policy has a key that a probe has parked.
func (l *laneWorld) retriesBadRecord() bool {
	return l.w.ep.Setting.Lanes.Retries && slices.ContainsFunc(l.w.parked(), func(s image.ParkedSlot) bool { return s.Cause == image.ParkedByProbe })
}

// judgeAttempts judges the blame of the retries, and acts on it.
func (o *oracle) judgeAttempts(u *image.ParkUpdate) {
	w := o.w
	for _, c := range u.Changes {
		a := c.Attempts
		if c.Op == image.OpAttempt && a.Stage == lane.Released {
			w.stats.add(RecordRetried)
		}
		if c.Op != image.OpAttempt || a.Stage != lane.Blamed || u.Group != groupName || w.ep.has(OpTruncate, OpDiverge) { // the offset may have another record
			continue
		}
		p := w.kafka.byID(c.ID).parts[c.Partition]
		r := &p.records[a.Record]
		if !r.bad || r.key.slot != c.Slot {
			w.fail("false blame: the retries of slot %08x of %s blame offset %d", c.Slot, p, a.Record)
		}
		r.named = true
		w.stats.add(RetriesExhausted)
		skip := event.ChangePark{Op: image.OpSkip, Topic: c.Topic, ID: c.ID, Partition: c.Partition, Slot: c.Slot, From: a.From, To: a.Record + 1, CopiedTo: deadLetterTopic}
		if w.ep.Setting.Lanes.LastProcessed {
			skip.To--
		}
		for range 2 {
			w.after(w.lanes.dice.between(0, 5*time.Second), func() { w.changePark(skip) })
		}
	}
}
