package group

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// A member that cannot hold lanes reads a split partition whole, from its lowest lane. That repeats committed records and delivers parked
// keys, which needs an operator's consent. So such a member is refused while the lanes are uneven.

// refusalShown outlasts the longest pause of a crash loop on Kubernetes.
const refusalShown = 6 * time.Minute

// admission decides on such members, during one term of leadership.
type admission struct {
	leader   *kind.LeaderState
	lanes    *kind.LaneState
	leveller *leveller
	refused  map[string]refusedApplicant // by group
}

// applicant is a member that joins, or changes its subscription.
type applicant struct {
	topics []string
	unfit  string // why it cannot hold lanes, after "it"; empty: it can
}

// refusedApplicant is the last one that a group has refused. Neither the response to a JoinGroup nor the group shows why.
type refusedApplicant struct {
	applicant
	at, reportedAt time.Duration
}

func (ad *admission) applicantFor(topics []string, assignsItself bool) applicant {
	if v := viewAmong(&ad.leader.Config, topics); v != "" {
		return applicant{topics, "reads the view " + v}
	}
	if assignsItself {
		return applicant{topics, "has its own assignor"}
	}
	return applicant{topics: topics}
}

// refusesJoin answers a JoinGroup that the lanes of its group forbid, and reports whether it did.
func (ad *admission) refusesJoin(g *loadedGroup, j *event.Join) bool {
	if !mayHaveLanes(g) || j.Subscription == nil || j.ProtocolType != consumerproto.Type || j.OffersRanges() {
		return false
	}
	a := ad.applicantFor(j.Subscription.Topics, bringsAssignor(j))
	r := ad.checkApplicant(g, a, image.InconsistentGroupProtocol)
	if r != nil {
		ad.leader.RefuseJoin(j, r.Code, j.MemberID)
	}
	return r != nil
}

// refusesHeartbeat is [admission.refusesJoin] for a ConsumerGroupHeartbeat.
func (ad *admission) refusesHeartbeat(g *loadedGroup, h *event.ConsumerHeartbeat) bool {
	if !mayHaveLanes(g) || h.Epoch < 0 || h.Topics == nil && h.Match == nil {
		return false
	}
	r := ad.checkApplicant(g, ad.applicantFor(topicsOf(h), false), image.InvalidRequest)
	if r != nil {
		ad.leader.RefuseHeartbeat(h, kind.HeartbeatError(r.Code, "%s", r.Message))
	}
	return r != nil
}

// refusesStreams is [admission.refusesJoin] for a StreamsGroupHeartbeat.
func (ad *admission) refusesStreams(g *loadedGroup, h *event.StreamsHeartbeat) bool {
	if !mayHaveLanes(g) || h.Epoch != event.EpochJoin || h.Topology == nil || g.id == rangeKind {
		return false
	}
	r := ad.checkApplicant(g, applicant{h.Topology.Topics(), "is a Kafka Streams client"}, image.InvalidRequest)
	if r != nil {
		ad.leader.RefuseStreams(h, r)
	}
	return r != nil
}

func mayHaveLanes(g *loadedGroup) bool { return g.Image != nil && g.Image.Ranges != nil }

// checkApplicant returns the refusal of an applicant, or nil. fatal is the code that stops its client.
func (ad *admission) checkApplicant(g *loadedGroup, a applicant, fatal image.Code) *kind.Refusal {
	why := ad.whyRefused(&g.Group, a)
	if g.id != rangeKind && ad.undecided(g, a, why) {
		return &kind.Refusal{Code: image.CoordinatorLoadInProgress, Message: "the group's lanes are being checked"}
	}
	if why == "" {
		return nil
	}
	now := ad.leader.Now
	maps.DeleteFunc(ad.refused, func(_ string, r refusedApplicant) bool { return now-r.at > refusalShown })
	last, known := ad.refused[g.Name]
	if !known || last.unfit != a.unfit || now-last.reportedAt >= time.Minute {
		last.reportedAt = now
		ad.leader.Notice(event.Notice{Kind: event.LanesWithheld, Group: g.Name, Generation: g.Generation, Reason: why})
	}
	ad.refused[g.Name] = refusedApplicant{applicant{slices.Clone(a.topics), a.unfit}, now, last.reportedAt}
	if g.id == rangeKind { // it refuses the applicant itself
		return nil
	}
	return &kind.Refusal{Code: fatal, Message: why}
}

// undecided reports whether the next seconds may change the verdict on an applicant: the lanes of a group that has just stopped may yet be
// levelled or get a transaction's offsets, and a member that is still joining may be unfit.
func (ad *admission) undecided(g *loadedGroup, a applicant, why string) bool {
	if len(g.Image.Members) > 0 {
		return false
	}
	split := ad.splitFor(&g.Group, a.topics)
	if a.unfit == "" {
		return g.State != kind.StateEmpty && g.successor == nil && slices.ContainsFunc(split, (*image.PartitionImage).Uneven)
	}
	return why != "" && ad.leveller.hasJustStopped(g.Name) || len(split) > 0 && len(g.Image.Staged) > 0
}

// splitFor lists the partitions of some topics that the group keeps in lanes or with a parked key, and that no member reads yet.
func (ad *admission) splitFor(g *kind.Group, topics []string) (split []*image.PartitionImage) {
	topics = ad.withViewedTopics(g.Image, topics)
	levels, parks := ad.lanes.MayLevel(g.Name), g.LaneState.Mode(g.Name).Enabled()
	for _, pi := range g.Image.Ranges.Partitions {
		t := ad.leader.Durable.Topic(pi.Topic)
		if (levels && pi.Lanes != nil || parks && pi.HasParks()) && slices.Contains(topics, pi.Topic) && t.Exists() && t.ID == pi.ID {
			split = append(split, pi)
		}
	}
	if len(split) == 0 || len(g.Image.Members) == 0 {
		return split
	}
	read := g.Image.Subscribed()
	return slices.DeleteFunc(split, func(pi *image.PartitionImage) bool { return read.Has(pi.Topic) })
}

// withViewedTopics adds the topic of each view in which a group has no offsets: it would begin there at the topic's lowest lane.
func (ad *admission) withViewedTopics(im *image.Group, names []string) []string {
	topicOf := ad.leader.Config.TopicOfView
	if topicOf == nil {
		return names
	}
	topics := slices.Clone(names)
	for _, name := range names {
		if topic := topicOf(name); topic != "" && len(im.OffsetsNamed(name)) == 0 {
			topics = append(topics, topic)
		}
	}
	return topics
}

// whyRefused returns why the lanes of a group keep an applicant out, and the ways in; "" if they do not.
func (ad *admission) whyRefused(g *kind.Group, a applicant) string {
	if kindOf(g.Image) == rangeKind {
		switch {
		case a.unfit == "" || slices.ContainsFunc(g.Image.Ranges.Members, func(mb image.RangeMember) bool { return !mb.Plain }):
			return ""
		case !g.LaneState.Mode(g.Name).Enabled() && !g.LaneState.Levels(g.Name):
			return "a member is refused: it " + a.unfit + ", and the present members have had lanes; stop them first"
		}
		return "a member is refused: it " + a.unfit + ", and the group runs on lanes; " +
			"stop the present members once coordinatord lanes disable has merged the lanes"
	}
	var repeats int64
	parked := false
	for _, pi := range ad.splitFor(g, a.topics) {
		repeats, parked = repeats+pi.Spread(), parked || pi.HasParks()
	}
	if repeats == 0 && !parked || a.unfit == "" && unfitForLanes(g) == "" {
		return ""
	}
	harm, first := "", ""
	if parked {
		harm, first = " and deliver a parked key", "retry or skip the parked keys, "
	}
	return "a member is refused: it " + cmp.Or(a.unfit, "joins members that cannot hold lanes") + ", and without lanes it would repeat up to " +
		strconv.FormatInt(repeats, 10) + " records" + harm + "; " + first +
		"run the former members until coordinatord lanes disable has merged the lanes, or accept that with lanes disable --force"
}

// describeRefusal adds the group's last refusal, while its cause lasts.
func (ad *admission) describeRefusal(g *kind.Group, d *event.LaneDescription) {
	r, ok := ad.refused[d.Group]
	if !ok || ad.leader.Now-r.at > refusalShown || g.Image == nil || g.Image.Ranges == nil {
		return
	}
	if why := ad.whyRefused(g, r.applicant); why != "" {
		d.Add(lane.Finding{Kind: lane.Withheld, Cause: lane.CauseAssignor, Text: why})
		if !slices.Contains(d.Notes, why) { // the present members have a finding of that cause
			d.Notes = append(d.Notes, why)
		}
	}
}
