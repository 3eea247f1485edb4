package kind

import (
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// This file has the handling of ConsumerGroupHeartbeat that consumer groups and range groups share. The error messages are Kafka's.

// The server-side assignors.
const (
	AssignorUniform = "uniform"
	AssignorRange   = "range"
)

// HeartbeatError is a refusal of a ConsumerGroupHeartbeat, with a formatted message.
func HeartbeatError(code image.Code, format string, args ...any) *event.ConsumerHeartbeatResult {
	return Refusef(code, format, args...).forConsumer()
}

// RefuseHeartbeat answers a ConsumerGroupHeartbeat with an error and reports it.
func (r *LeaderState) RefuseHeartbeat(h *event.ConsumerHeartbeat, refusal *event.ConsumerHeartbeatResult) {
	r.NoticeRefusal(h, refusal)
	r.Reply(h.Req, refusal)
}

// NoticeRefusal reports a refused ConsumerGroupHeartbeat.
func (r *LeaderState) NoticeRefusal(h *event.ConsumerHeartbeat, refusal *event.ConsumerHeartbeatResult) {
	r.ReportRefusal(identityOf(h), Refusal{refusal.Code, refusal.Message})
}

func identityOf(h *event.ConsumerHeartbeat) Identity {
	return Identity{h.Group, h.MemberID, h.InstanceID, h.Epoch}
}

// forConsumer returns the response for a refusal, or nil for nil.
func (r *Refusal) forConsumer() *event.ConsumerHeartbeatResult {
	if r == nil {
		return nil
	}
	return &event.ConsumerHeartbeatResult{Code: r.Code, Message: r.Message}
}

// GroupFull refuses a member because the group has its maximum size.
func GroupFull(maxSize int) *event.ConsumerHeartbeatResult {
	return Full("consumer", maxSize).forConsumer()
}

// BadRegex refuses a heartbeat whose regex does not compile; nil for any other.
func BadRegex(h *event.ConsumerHeartbeat) *event.ConsumerHeartbeatResult {
	if h.RegexBad == "" {
		return nil
	}
	return &event.ConsumerHeartbeatResult{Code: image.InvalidRegularExpression, Message: h.RegexBad}
}

// CheckSender returns the refusal of a heartbeat whose ids do not fit the group, or nil.
func (r *LeaderState) CheckSender(h *event.ConsumerHeartbeat, s Sender) *event.ConsumerHeartbeatResult {
	return s.Check(identityOf(h), r.Config.Consumer.StaticRejoin).forConsumer()
}

// CheckEpoch returns the refusal of a heartbeat with a positive epoch that is not the member's, or nil. The previous epoch is accepted if
// the member owns only assigned partitions: the response with the new epoch was lost.
func CheckEpoch(h *event.ConsumerHeartbeat, m *image.ConsumerMember) *event.ConsumerHeartbeatResult {
	epoch := m.Epoch
	if m.Away {
		epoch = event.EpochAway
	}
	if h.Epoch == epoch || h.Epoch < epoch && (h.Epoch == m.Previous || m.Previous == image.AnyEpoch) && h.Owned != nil && OwnedByID(h.Owned).Within(m.Assigned) {
		return nil
	}
	return Fenced("consumer", h.Epoch, epoch).forConsumer()
}

// Owned is the set of partitions that a member reports, by topic id or by name. Nil: the request has no report.
type Owned map[image.Grant]struct{}

// OwnedByID returns the report of a heartbeat.
func OwnedByID(topics []event.TopicPartitions) Owned {
	if topics == nil {
		return nil
	}
	o := make(Owned)
	for _, t := range topics {
		for _, p := range t.Partitions {
			o[image.Grant{ID: t.ID, Partition: p}] = struct{}{}
		}
	}
	return o
}

// OwnedByName returns the report of a JoinGroup, which is never nil.
func OwnedByName(sets []image.PartitionSet) Owned {
	o := make(Owned)
	for _, t := range sets {
		for _, p := range t.Partitions {
			o[image.Grant{Topic: t.Topic, Partition: p}] = struct{}{}
		}
	}
	return o
}

// MayHave reports whether the member may still consume a partition.
func (o Owned) MayHave(p image.Grant) bool {
	_, byID := o[image.Grant{ID: p.ID, Partition: p.Partition}]
	_, byName := o[image.Grant{Topic: p.Topic, Partition: p.Partition}]
	return o == nil && !plant.NullReleases || byID || byName
}

// Within reports whether a report, which is not nil, names only partitions of the list.
func (o Owned) Within(list image.Grants) bool {
	found := 0
	for _, p := range list {
		if o.MayHave(p) {
			found++
		}
	}
	return found == len(o)
}

// Reported has the topic ids of a member's last report of owned partitions. It is volatile state of the leader.
type Reported struct {
	hasReport bool
	demanded  bool
	ids       []image.TopicID
}

// Note records the owned partitions of a heartbeat, which are nil if it has no report.
func (r *Reported) Note(owned []event.TopicPartitions) {
	if owned == nil {
		return
	}
	r.hasReport, r.ids = true, r.ids[:0]
	for _, t := range owned {
		if len(t.Partitions) > 0 {
			r.ids = append(r.ids, t.ID)
		}
	}
}

// Demand reports, once, that there is no report. A member whose last one went to an earlier leader may have no cause to send another.
func (r *Reported) Demand() bool {
	due := !r.hasReport && !r.demanded
	r.demanded = true
	return due
}

// Lacks reports whether there is a report, and it has no partition of the topic.
func (r *Reported) Lacks(id image.TopicID) bool { return r.hasReport && !slices.Contains(r.ids, id) }

// ByTopicID returns partitions in the form of a response; never nil.
func ByTopicID(list image.Grants) []event.TopicPartitions {
	topics := []event.TopicPartitions{}
	for i, p := range list {
		if i == 0 || list[i-1].Topic != p.Topic || list[i-1].ID != p.ID {
			topics = append(topics, event.TopicPartitions{Topic: p.Topic, ID: p.ID})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, p.Partition)
	}
	return topics
}

// SortedNames copies names out of a request, sorted and each once. It returns the old list if the names are the same.
func SortedNames(old, names []string) []string {
	if slices.Equal(old, names) {
		return old
	}
	out := make([]string, len(names))
	for i := range names {
		out[i] = strings.Clone(names[i])
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// Amend copies the non-null fields of a heartbeat into a member.
func (r *LeaderState) Amend(m *image.ConsumerMember, h *event.ConsumerHeartbeat) {
	mi := &m.Member
	if h.Epoch == event.EpochJoin {
		mi.MemberID, mi.Protocols, m.Away = strings.Clone(h.MemberID), nil, false
		if h.InstanceID != nil {
			mi.InstanceID = image.CloneInstance(h.InstanceID)
		}
	}
	amend(&mi.Client.ID, &h.Client.ID)
	amend(&mi.Client.Host, &h.Client.Host)
	amend(&m.Rack, h.Rack)
	amend(&m.Assignor, h.Assignor)
	mi.SessionTimeout = Milliseconds(r.GroupConfig(h.Config).SessionTimeout)
	if h.RebalanceTimeout != -1 {
		mi.RebalanceTimeout = h.RebalanceTimeout
	}
	if h.Topics != nil {
		m.Names = SortedNames(m.Names, h.Topics)
	}
	if amend(&m.Regex, h.Regex) {
		m.Matched = nil
	}
	if h.Match != nil && h.Match.Regex == m.Regex && m.Regex != "" {
		m.Matched = SortedNames(m.Matched, h.Match.Topics)
	}
}

func amend(field, with *string) (changed bool) {
	if changed = with != nil && *with != *field; changed {
		*field = strings.Clone(*with)
	}
	return changed
}

// GroupConfig completes a group's own configs, which may be nil, with the daemon's settings.
func (r *LeaderState) GroupConfig(own *event.GroupConfig) event.GroupConfig {
	c := &r.Config.Consumer
	return Complete(own, event.GroupConfig{SessionTimeout: c.SessionTimeout, HeartbeatInterval: c.HeartbeatInterval, AssignmentInterval: c.AssignmentInterval})
}

// librdkafka gives a heartbeat one interval, and then drops the connection together with the OffsetFetch that it was queued behind. So
// from a delay of slowKafka on, members get the interval that Kafka would have given them.
const (
	slowKafka      = 2 * time.Second
	kafkasInterval = 5 * time.Second
)

// HeartbeatInterval returns when a member is to send its next heartbeat: sooner if a rebalance waits for it.
func (r *LeaderState) HeartbeatInterval(h *event.ConsumerHeartbeat, rebalancing bool) time.Duration {
	c := r.GroupConfig(h.Config)
	if h.KafkaDelay >= slowKafka {
		return max(c.HeartbeatInterval, min(kafkasInterval, c.SessionTimeout/3))
	}
	return Interval(c.HeartbeatInterval, r.Config.Consumer.RebalanceInterval, rebalancing)
}

// Interval returns the heartbeat interval of a member: the short one, unless that is 0, while a rebalance waits for it.
func Interval(usual, short time.Duration, rebalancing bool) time.Duration {
	if rebalancing && short > 0 {
		return min(short, usual)
	}
	return usual
}

// EnqueueHeartbeat keeps a ConsumerGroupHeartbeat until the group is no longer busy.
func (g *Group) EnqueueHeartbeat(h *event.ConsumerHeartbeat) {
	g.enqueue(h)
}

// ConvertFor proposes a record that changes the kind of the group, and dispatches the request again once the record is committed.
func (g *Group) ConvertFor(record image.Record, request event.Event) {
	g.Leader.Delayed++
	failed := func(code image.Code) {
		g.Leader.Delayed--
		g.Leader.Fail(request, code)
	}
	g.ProposeAlone(record, &Waiter{Failed: failed, Abandoned: failed, Committed: func(image.Outcome) {
		g.Leader.Delayed--
		g.Leader.Dispatch(request)
	}})
}
