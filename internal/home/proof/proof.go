// Package proof has what the leader, the gateways and the commands share about the proof of a group.
//
// The daemon takes a group only if it could give it back: its own user must be allowed to read and write the group at Kafka. Package
// migrate asks Kafka for that proof, and package homes keeps a group on Kafka while it fails. A gateway refuses the clients that cannot
// work there, and names the missing ACL in a tagged field of its response.
package proof

import (
	"encoding/base64"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/codec/reasontag"
	"github.com/coordinatord/coordinatord/internal/codec/topicregex"
)

// MissingACL names an ACL that the daemon's own user lacks, such as "READ on the group billing".
type MissingACL string

// Error implements error.
func (acl MissingACL) Error() string { return "the daemon's user lacks " + string(acl) }

// Unwrap returns the error code with which a gateway refuses the clients that need the daemon.
func (MissingACL) Unwrap() error { return kerr.GroupAuthorizationFailed }

// Reason says why the daemon does not take a group.
func (acl MissingACL) Reason() string { return "the group stays on Kafka, because " + acl.Error() }

// Explain adds the reason to a refusal, if the response has a place for it.
func (acl MissingACL) Explain(refusal kmsg.Response) {
	switch resp := refusal.(type) {
	case *kmsg.JoinGroupResponse:
		reasontag.Put(&resp.UnknownTags, acl.Reason())
	case *kmsg.OffsetFetchResponse:
		reasontag.Put(&resp.UnknownTags, acl.Reason())
	case *kmsg.ConsumerGroupHeartbeatResponse:
		resp.ErrorMessage = new(acl.Reason())
	case *kmsg.StreamsGroupHeartbeatResponse:
		resp.ErrorMessage = new(acl.Reason())
	}
}

// idPrefix begins the stand-in for the name of a topic of which only the id is known. No name has a space.
const idPrefix = "with id "

// NameOfID returns a stand-in for a topic's name. Kafka does not tell the name to a user who may not describe the topic.
func NameOfID(id [16]byte) string { return idPrefix + base64.RawURLEncoding.EncodeToString(id[:]) }

// IDOfName reverses [NameOfID]; ok is false for a real name.
func IDOfName(name string) (id [16]byte, ok bool) {
	text, ok := strings.CutPrefix(name, idPrefix)
	if !ok {
		return id, false
	}
	decoded, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(decoded) != len(id) {
		return id, false
	}
	return [16]byte(decoded), true
}

// TopicsOf returns the topics and views in which a request reads, commits or subscribes for a group, sorted. They share no memory with
// the request, which may be nil.
func TopicsOf(msg kmsg.Request, group string) []string {
	topics := make(map[string]struct{})
	add := func(names ...string) {
		for _, name := range names {
			topics[name] = struct{}{}
		}
	}
	addEither := func(name string, id [16]byte) {
		switch {
		case name != "":
			add(name)
		case id != [16]byte{}: // no topic has the zero id, and Kafka cannot be asked for it
			add(NameOfID(id))
		}
	}
	switch req := msg.(type) {
	case *kmsg.JoinGroupRequest:
		for _, p := range req.Protocols {
			if req.ProtocolType == consumerproto.Type {
				consumerproto.ReadTopics(p.Metadata, topics)
			}
		}
	case *kmsg.ConsumerGroupHeartbeatRequest:
		matched, _ := topicregex.Get(&req.UnknownTags)
		add(req.SubscribedTopicNames...)
		add(matched.Topics...)
	case *kmsg.StreamsGroupHeartbeatRequest:
		if req.Topology == nil {
			break
		}
		for i := range req.Topology.Subtopologies {
			s := &req.Topology.Subtopologies[i]
			add(s.SourceTopics...)
			for _, t := range s.RepartitionSourceTopics {
				add(t.Topic)
			}
		}
	case *kmsg.OffsetCommitRequest:
		for _, t := range req.Topics {
			addEither(t.Topic, t.TopicID)
		}
	case *kmsg.TxnOffsetCommitRequest:
		for _, t := range req.Topics {
			addEither(t.Topic, t.TopicID)
		}
	case *kmsg.OffsetDeleteRequest:
		for _, t := range req.Topics {
			add(t.Topic)
		}
	case *kmsg.OffsetFetchRequest:
		for _, t := range req.Topics {
			add(t.Topic)
		}
		for _, g := range req.Groups {
			if g.Group != group {
				continue
			}
			for _, t := range g.Topics {
				addEither(t.Topic, t.TopicID)
			}
		}
	}
	names := slices.Sorted(maps.Keys(topics))
	for i := range names {
		names[i] = strings.Clone(names[i])
	}
	return names
}
