package observe

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// Open questions are asked in each round for this long after a join or a grant, and then once in busyInterval.
	attentionSpan = time.Minute
	busyInterval  = 5 * time.Second
	// accessInterval renews the members' permissions.
	accessInterval = 30 * time.Second
	// resultTimeout is how long an inspection is not repeated while its result is awaited.
	resultTimeout = 5 * time.Second
	// lookBack is how long a member is taken to have had a part whose grant was not seen.
	lookBack = 30 * time.Second
	// minFetchVersion is the first with record batches, in which lanes are served.
	minFetchVersion = 4
)

// Interest says how much depends on the facts of a group with lanes switched on.
type Interest uint8

// The levels of [Interest].
const (
	Unsplit Interest = iota // it needs no lanes now
	Split                   // a partition is split, or is to be
	Backlog                 // such a partition has unprocessed records
	Probing                 // the next step of a probe or a challenge may depend on a fetch
)

// Due reports whether the group is to be inspected. A group at rest is not, unless Kafka has ACLs.
func (g *Group) Due(interest Interest, now time.Duration) bool {
	waited, recent := now-g.askedAt, now-g.changedAt < attentionSpan
	switch {
	case g.askedAt > g.foundAt && waited < resultTimeout, g.inspected && waited == 0:
		return false
	case recent && slices.ContainsFunc(g.held, func(h *holding) bool { return !h.judged }):
		return true
	case interest == Unsplit:
		return false
	case !g.inspected, interest == Probing:
		return true
	case g.lacksAccess():
		return recent || waited >= busyInterval
	}
	return interest == Backlog && waited >= busyInterval || !g.unguarded && waited >= accessInterval
}

// lacksAccess reports whether a member is not known to have all its permissions.
func (g *Group) lacksAccess() bool {
	for _, m := range g.members { // the order is not seen
		if m.unchecked && !g.unguarded {
			return true
		}
	}
	return false
}

// Inspect returns the questions about the members of an image, which must have some.
func (g *Group) Inspect(st *image.State, im *image.Group, now time.Duration) event.Inspection {
	g.follow(st, im, late, now)
	g.askedAt = now
	in := event.Inspection{Group: im.Name, AskedAt: now}
	in.Holdings = slices.Grow(in.Holdings, len(g.held))
	for _, h := range g.held {
		if h.id == (image.TopicID{}) {
			h.id = st.PresentID(h.topic, h.id)
		}
		q := event.Holding{
			Client: h.member.client, Topic: h.topic, ID: st.PresentID(h.topic, image.TopicID{}), Partition: h.partition, Range: h.slots, Number: h.number,
			Age: now - h.GrantedAt, Low: h.low, Committed: h.committed(st, im).Offset, GrantedAt: h.GrantedAt, Order: im.Order,
			High: h.high + 1, // some clients commit the offset of their last record
			Held: h.withheld && h.isHeldWhole(st), Chosen: h.chosen,
		}
		if h.timing != timely {
			q.Age += lookBack
		}
		if h.timing != timely || h.judged {
			q.Low.Offset = -1
		}
		in.Holdings = append(in.Holdings, q)
	}
	subscribers := make(map[string][]string)
	for i := range im.Members {
		for _, topic := range im.TopicsOf(i) {
			subscribers[topic] = append(subscribers[topic], im.Members[i].MemberID)
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(subscribers)) {
		in.Access = append(in.Access, event.TopicAccess{Topic: topic, Members: subscribers[topic]})
	}
	return in
}

// Take takes the result of [Group.Inspect], and reports whether a member's permissions have changed.
func (g *Group) Take(in *event.Inspection) (accessChanged bool) {
	if in.AskedAt < g.foundAt || in.AskedAt > g.askedAt {
		return false
	}
	for i := range in.Holdings {
		found := &in.Holdings[i]
		if h := g.holdings[part{found.Topic, found.Partition, found.Range}]; h != nil && h.GrantedAt == found.GrantedAt && h.sequence == g.sequence {
			h.takeAnswer(found, in.Complete)
			g.takeReading(h, found, in.AskedAt)
			g.takeStart(h, found)
			g.judge(h, found, in.Complete)
		}
	}
	accessChanged = g.takeAccess(in) || g.unguarded != in.Unguarded
	g.foundAt, g.unguarded = in.AskedAt, in.Unguarded
	g.inspected = true
	return accessChanged
}

func (g *Group) takeReading(h *holding, found *event.Holding, askedAt time.Duration) {
	h.Idle = min(found.Idle, askedAt-h.GrantedAt)
	h.DaemonGone = found.DaemonGone
	h.connected = found.Fetched && !found.Closed // a daemon that has restarted knows of neither
	h.member.fetches = h.member.fetches || found.Fetched || found.Own
	if found.Fetched {
		h.Fetched, h.Last = true, found.Last
		h.Served = max(h.Served, found.Served)
		h.Overhead = found.Overhead
		h.Closed, h.Rewound = found.Closed, found.Rewound
		h.Uncommitted = found.Uncommitted
		h.followQueue(askedAt)
	}
	if found.FirstKnown && h.timing == timely && !h.judged {
		h.First, h.FirstKnown = found.First, true
	}
	if found.Own {
		h.member.oldFetch, h.member.version = found.Version < minFetchVersion, found.Version
	}
}

// judge compares the first fetch of a grant with the committed offset, once: later the application may seek as it likes.
func (g *Group) judge(h *holding, found *event.Holding, complete bool) {
	if h.judged || !found.FirstKnown && (!found.Own || h.chosen > 0) || !complete || found.Gap == event.GapUnknown {
		return
	}
	if found.Gap == event.GapRecords && (found.Low != h.low || found.High != h.high+1) {
		return // OffsetFetch has since returned another offset
	}
	h.judged = true
	if beyond := h.First - h.high; h.FirstKnown && h.low.Offset >= 0 && (!h.kept || h.chosen > 0 && h.told) && (beyond == 1 || h.First == h.low.Offset) {
		g.after = new(beyond == 1)
	}
	switch skips := h.First > h.low.Offset; {
	case found.Gap != event.GapRecords, h.chosen > 0:
	case h.slots == keyrange.Whole() && (!skips || !h.kept): // else it may have gone on with records that it had fetched before
		g.wholeStray = h
	case !skips: // the fence sees to a skip
		g.laneStray = h.startText()
	}
}

// TakeStray describes a lane that was begun below its committed offset, if one was found since the last call; else it returns "".
func (g *Group) TakeStray() (evidence string) {
	evidence, g.laneStray = g.laneStray, ""
	return evidence
}

// ResumesAfter reports whether the latest member that began as expected did so one offset after the committed one, and whether any has.
func (g *Group) ResumesAfter() (after, known bool) { return g.after != nil && *g.after, g.after != nil }

func (g *Group) takeAccess(in *event.Inspection) (changed bool) {
	if in.Unguarded {
		return false
	}
	before := make(map[string]map[string]bool)
	for _, t := range in.Access {
		for _, id := range t.Members {
			m := g.members[id]
			if m == nil {
				continue
			}
			if _, begun := before[id]; !begun {
				before[id] = m.access
				m.access, m.unchecked = make(map[string]bool), false
			}
			was, wasKnown := before[id][t.Topic]
			if allowed, known := t.Allowed[id]; known {
				m.access[t.Topic] = allowed
				changed = changed || !wasKnown || was != allowed
			} else if wasKnown {
				m.access[t.Topic] = was
			}
			m.unchecked = m.unchecked || !m.access[t.Topic]
		}
	}
	return changed
}

// MayRead reports whether a member has READ on a topic, and whether that is known.
func (g *Group) MayRead(memberID, topic string) (allowed, known bool) {
	if g.unguarded {
		return true, true
	}
	if m := g.members[memberID]; m != nil {
		allowed, known = m.access[topic]
	}
	return allowed, known
}

// Unguarded reports whether all members count as readers of all topics.
func (g *Group) Unguarded() bool { return g.unguarded }

// IsSilent reports whether this leader has seen all members join, and none of them send OffsetFetch.
func (g *Group) IsSilent() bool { return g.inherited == nil && len(g.asked) == 0 }
