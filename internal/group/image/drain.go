package image

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// Paused reports whether the group, which may be nil, is a classic one whose generation got no tasks or partitions from the coordinator.
func (im *Group) Paused() bool {
	return im != nil && im.Phase == PhaseStable && len(im.Members) > 0 &&
		(im.Leader == PausedLeader || im.Protocol == consumerproto.StreamsAssignor && consumerproto.IsPaused(im.Members[0].Assignment))
}

// StreamsSubscription reads the protocols of a classic member. False: the coordinator cannot pause it.
func StreamsSubscription(protocols []Protocol) (consumerproto.StreamsSubscription, bool) {
	if len(protocols) != 1 || protocols[0].Name != consumerproto.StreamsAssignor {
		return consumerproto.StreamsSubscription{}, false
	}
	return consumerproto.ReadStreams(protocols[0].Metadata)
}

// Undrained says why the application of a group, which may be nil, may still write its changelogs or commit; "" if it may not.
func (im *Group) Undrained() string {
	if im == nil {
		return ""
	}
	for i := range im.Members {
		if im.mayProcess(i) {
			return fmt.Sprintf("the member %q has not given up its tasks", im.Members[i].MemberID)
		}
	}
	if len(im.Staged) > 0 {
		return fmt.Sprintf("a transaction of %q is open", im.Staged[0].Txn.TransactionalID)
	}
	return ""
}

func (im *Group) mayProcess(member int) bool {
	if im.IsStreams() {
		return im.Streams.Members[member].MayProcess()
	}
	s, _ := StreamsSubscription(im.Members[member].Protocols)
	return !im.Paused() || s.Owns
}

// MayProcess reports whether the member may be running an active task. One that is away has closed its tasks.
func (m *StreamsMember) MayProcess() bool { return !m.Away && len(m.ActiveTasks()) > 0 }

// KnownInputs returns the topics for [scale.Group.Inputs].
func (im *Group) KnownInputs() (topics []string) {
	switch {
	case im.IsStreams():
		return im.Streams.Topology.Inputs()
	case len(im.Members) > 0:
		return im.Subscribed().Topics()
	}
	for _, o := range im.Topics {
		topics = append(topics, o.Topic.Name)
	}
	return slices.Compact(topics)
}

// Withheld says why a scaled application that reads these topics can have no task; "" if it can, or is not scaled. It may be nil.
func (st *State) Withheld(app *scale.App, inputs []string) string {
	for i := 0; app.Scaled() && i < len(inputs); i++ {
		switch in, t := app.Input(inputs[i]), st.Topic(inputs[i]); {
		case in == nil:
			return fmt.Sprintf("the new input %q does not have the factor %d yet; it must be no view, and exist: kafka-topics.sh --create --topic %[1]s",
				inputs[i], app.Factor)
		case !st.Unfit(app, in.Topic):
		case t.ID != in.ID:
			return fmt.Sprintf("the input %q was recreated after the application was scaled", in.Topic)
		default:
			return fmt.Sprintf("the input %q has grown from %d to %d partitions after the application was scaled", in.Topic, in.Partitions, t.Partitions)
		}
	}
	return ""
}

// Unfit reports whether a topic is a divided input of an application, which may be nil, and has changed so that no task may read it.
func (st *State) Unfit(app *scale.App, topic string) bool {
	in, t := app.Divided(topic), st.Topic(topic)
	return in != nil && t.Exists() && !in.Fits(t.ID, t.Partitions)
}

// OwnsInternalTopic reports whether a topic may be a changelog or a repartition topic of an application. It is not if its name also fits
// a longer id under which Kafka Streams runs here.
func (st *State) OwnsInternalTopic(app, topic string) bool {
	if record := st.App(app); record != nil && slices.Contains(record.InternalTopics(), topic) {
		return true
	}
	if !scale.IsInternalTopic(app, topic) {
		return false
	}
	for end, last := len(app)+1, strings.LastIndexByte(topic, '-'); end < last; end++ {
		if im := st.groups[topic[:end]]; topic[end] == '-' && im != nil && (im.IsStreams() || im.Protocol == consumerproto.StreamsAssignor) {
			return false
		}
	}
	return true
}
