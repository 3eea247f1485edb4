package image

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// This file has the part of the policy for bad records that is replicated: the attempts of each park, and the group's recent skips.
// Package retry makes the attempts.

// BlameLasts is how long a blamed record may be skipped. After that it gets another attempt, since its cause may have passed.
const BlameLasts = 10 * time.Minute

// Outlook says what the policy will do next with a parked key. The values are part of the HTTP API.
type Outlook string

// The outlooks. With the last four the key has failed all its retries.
const (
	NoRetries    Outlook = ""          // the group has no policy, or the key is parked with a joined topic
	RetryNever   Outlook = "manual"    // an operator has exempted it
	RetryPlanned Outlook = "scheduled" // it is delivered at a time
	RetryRunning Outlook = "retrying"
	SkipDue      Outlook = "skipping"
	NoTarget     Outlook = "exhausted" // the policy skips nothing
	SkipUnproven Outlook = "unproven"  // it is delivered once more, after a time and the progress of another key
	SkipLimited  Outlook = "limit"     // the group has had its skips of the last hour
	SkipRefused  Outlook = "refused"   // the policy does not cover its topic, or the group reads the target
)

// OutlookOf returns the outlook of a parked slot of a group at a time, and from when the slot is to be delivered; 0 if it is not. Times
// are in Unix milliseconds.
func (im *Group) OutlookOf(s *ParkedSlot, policy lane.Retries, now int64) (outlook Outlook, due int64) {
	a, waits := &s.Attempts, policy.RetryAfter
	if len(waits) > 0 {
		due = cmp.Or(a.Since, s.Since) + waits[min(int(a.Failures), len(waits)-1)].Milliseconds()
	}
	switch {
	case a.Stage == lane.Manual:
		return RetryNever, 0
	case len(waits) == 0 || s.Cause == ParkedWithJoined:
		return NoRetries, 0
	case a.Stage.Delivers():
		return RetryRunning, 0
	case int(a.Failures) < len(waits):
		return RetryPlanned, due
	case policy.SkipTo == "":
		return NoTarget, 0
	case !slices.Contains(policy.SkipFrom, s.Topic) || im.Reads(policy.SkipTo):
		return SkipRefused, 0
	case im.SkipsInHour(now) >= policy.SkipsPerHour():
		return SkipLimited, 0
	case a.Stage == lane.Blamed && now < a.Since+BlameLasts.Milliseconds() && a.From <= s.Committed && s.Committed <= a.Record:
		return SkipDue, 0
	}
	return SkipUnproven, due
}

// RetryingGroups yields the groups that have parked keys and a policy for them, by name.
func (st *State) RetryingGroups(yield func(*Group, lane.Retries) bool) {
	var names []string
	for name, s := range st.lanes.switches { // the order is not seen: the names are sorted
		if len(s.RetryAfter) > 0 && st.groups[name].HasParks() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		if !yield(st.groups[name], st.lanes.switches[name].Retries) {
			return
		}
	}
}

// Reads reports whether a member of the group is known to subscribe to a topic.
func (im *Group) Reads(topic string) bool {
	for i := range im.Members {
		if slices.Contains(im.TopicsOf(i), topic) {
			return true
		}
	}
	return false
}

// SkipsInHour returns how many records the policy has skipped in the hour before a time, in Unix milliseconds.
func (im *Group) SkipsInHour(now int64) int { return len(im.skipsInHour(now)) }

func (im *Group) skipsInHour(now int64) []int64 {
	return slices.DeleteFunc(slices.Clone(im.Skips), func(at int64) bool { return at <= now-time.Hour.Milliseconds() })
}

// allowsRetry has the conditions that the policy adds to those of [Group.allowsPark]. k is the change's park, or nil.
func (im *Group) allowsRetry(c *ParkChange, k *Park, now int64) bool {
	switch {
	case k != nil && c.Op == OpAttempt:
		return k.Attempts.Stage != lane.Manual
	case k != nil && c.Op == OpSkip && c.MaxSkips > 0:
		return k.Attempts.Stage == lane.Blamed && k.Attempts == c.Attempts && im.SkipsInHour(now) < int(c.MaxSkips)
	}
	return true
}

// hasRetries reports whether the record needs [codec.KindRetryUpdate].
func (r *ParkUpdate) hasRetries() bool {
	return slices.ContainsFunc(r.Changes, func(c ParkChange) bool { return c.Op == OpAttempt || c.Attempts != lane.Attempts{} || c.MaxSkips != 0 })
}

func appendParkRecord(dst []byte, r *ParkUpdate) []byte {
	if !r.hasRetries() {
		return appendParkUpdate(append(dst, codec.Format, codec.KindParkUpdate), r)
	}
	dst = appendParkUpdate(append(dst, codec.Format, codec.KindRetryUpdate), r)
	for i := range r.Changes {
		dst = codec.AppendVarint(appendAttempts(dst, &r.Changes[i].Attempts), int64(r.Changes[i].MaxSkips))
	}
	return dst
}

func readRetryUpdate(r *reader) *ParkUpdate {
	u := readParkUpdate(r, OpAttempt)
	for i := range u.Changes {
		u.Changes[i].Attempts, u.Changes[i].MaxSkips = readAttempts(r), r.Int32()
	}
	if !u.hasRetries() {
		r.Fail(codec.ErrRange)
	}
	return u
}

func appendAttempts(dst []byte, a *lane.Attempts) []byte {
	dst = append(dst, byte(a.Stage))
	for _, n := range [...]int64{a.From, a.Record, int64(a.Failures), a.Singly, a.Since} {
		dst = codec.AppendVarint(dst, n)
	}
	return dst
}

func readAttempts(r *reader) lane.Attempts {
	a := lane.Attempts{Stage: lane.Stage(r.Byte()), From: r.Varint(), Record: r.Varint(), Failures: r.Int32(), Singly: r.Varint(), Since: r.Varint()}
	if a.Stage > lane.Manual || a.Failures < 0 {
		r.Fail(codec.ErrRange)
	}
	return a
}

// retriesSection has [Group.Skips], and the [Park.Attempts] of each park.
var retriesSection = section{tag: 13, present: hasRetries, append: appendRetries, read: readRetries}

// eachPark yields the parks of a group in the order of its record.
func (g *GroupImage) eachPark(yield func(*Park) bool) {
	for i := 0; g.Shared != nil && i < len(g.Shared.Partitions); i++ {
		for j := range g.Shared.Partitions[i].Parks {
			if !yield(&g.Shared.Partitions[i].Parks[j]) {
				return
			}
		}
	}
}

func hasRetries(g *GroupImage) bool {
	for k := range g.eachPark {
		if k.Attempts != (lane.Attempts{}) {
			return true
		}
	}
	return len(g.Skips) > 0
}

func appendRetries(dst []byte, g *GroupImage) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(g.Skips)))
	for _, at := range g.Skips {
		dst = codec.AppendVarint(dst, at)
	}
	for k := range g.eachPark {
		dst = appendAttempts(dst, &k.Attempts)
	}
	return dst
}

func readRetries(r *reader, g *GroupImage) {
	for range r.Count(1) {
		g.Skips = append(g.Skips, r.Varint())
	}
	for k := range g.eachPark {
		k.Attempts = readAttempts(r)
	}
}
