package gateway

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/internal/codec/topicregex"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

// A regex stands for the topics that its member may describe, and only the daemon with the member's login can find these out. So the
// gateway resolves regexes and adds the result to heartbeats, as a note. Most heartbeats do not repeat the regex: the gateway
// learns it from the answer to a note.

const (
	keyConsumerHeartbeat = int16(kmsg.ConsumerGroupHeartbeat)
	keyConsumerDescribe  = int16(kmsg.ConsumerGroupDescribe)

	// noteEvery is the longest time between two notes of a member, which may have changed its regex over another connection.
	noteEvery = time.Minute
	// maxSubscribers bounds the members that are remembered for one connection. A client has one.
	maxSubscribers = 10_000
)

func isConsumerKey(key int16) bool { return key == keyConsumerHeartbeat || key == keyConsumerDescribe }

func (d *Directory) offersConsumerProtocol() bool {
	return d.cfg.ConsumerProtocol != nil && d.cfg.ConsumerProtocol()
}

// checkOffered refuses the APIs of the consumer protocol while they are hidden. A connection that has a member is not checked again.
func (u *upstream) checkOffered(key int16) error {
	if !isConsumerKey(key) || len(u.subscribers) > 0 || u.srv.dir.offersConsumerProtocol() {
		return nil
	}
	return fmt.Errorf("api key %d is not served until every daemon knows the consumer protocol and Kafka has topic ids", key)
}

type memberKey struct{ group, member string }

// subscriber is what a connection knows of a member's subscription by regex.
type subscriber struct {
	regex   string           // "": none
	list    *kafka.TopicList // in which matches were found
	matches []*grant         // the right to describe each matching topic
	told    topicregex.Note  // the last note that the coordinator has accepted
	toldAt  int64            // by the server's clock; 0: never
}

// resolveRegex adds a note to a permitted heartbeat if the coordinator or the gateway has something to learn. It waits for Kafka only
// if the request brings a regex that is new to the connection.
func (u *upstream) resolveRegex(req *wire.Request, msg *kmsg.ConsumerGroupHeartbeatRequest) (wire.Permission, error) {
	if msg.UnknownTags.Len() > 0 { // a client must not write its own note
		msg.UnknownTags = kmsg.Tags{}
		req.Body = msg.AppendTo(nil)
	}
	key := memberKey{msg.Group, msg.MemberID}
	if msg.MemberEpoch < 0 {
		delete(u.subscribers, key)
		return wire.Permission{}, nil
	}
	s, stated := u.subscribers[key], msg.SubscribedTopicRegex
	first := s == nil || msg.MemberEpoch == 0 || stated != nil && *stated != s.regex
	if first {
		s = new(subscriber)
		if stated != nil && topicregex.Check(*stated) == "" {
			s.regex = strings.Clone(*stated)
		}
	}
	note, err := u.match(s, first)
	now := u.srv.clock()
	news := note.Regex != "" && (note.Regex != s.told.Regex || !slices.Equal(note.Topics, s.told.Topics))
	if err != nil || !first && !news && time.Duration(now-s.toldAt) < noteEvery {
		return wire.Permission{}, err
	}
	note.Put(&msg.UnknownTags)
	req.Body = msg.AppendTo(nil)
	s.told, s.toldAt = note, now
	return wire.Permission{Finish: u.learnRegex(key, s)}, nil
}

// learnRegex takes the note out of an answer. After an error the member is forgotten, since the request may have taken effect or not.
func (u *upstream) learnRegex(key memberKey, s *subscriber) func(kmsg.Response) (kmsg.Response, error) {
	return func(answer kmsg.Response) (kmsg.Response, error) {
		resp := answer.(*kmsg.ConsumerGroupHeartbeatResponse)
		note, ok := topicregex.Get(&resp.UnknownTags)
		resp.UnknownTags = kmsg.Tags{}
		if !ok {
			delete(u.subscribers, key)
			return resp, nil
		}
		if note.Regex != s.regex {
			*s = subscriber{regex: note.Regex, toldAt: s.toldAt}
		}
		if u.subscribers == nil || len(u.subscribers) > maxSubscribers {
			u.subscribers = make(map[memberKey]*subscriber)
		}
		u.subscribers[memberKey{strings.Clone(key.group), strings.Clone(key.member)}] = s
		return resp, nil
	}
}

// match returns the topics of a member's regex. The note is empty while the topics or one of the rights are unknown: a part of the
// topics would take partitions from the member.
func (u *upstream) match(s *subscriber, wait bool) (topicregex.Note, error) {
	if s.regex == "" {
		return topicregex.Note{}, nil
	}
	list := u.srv.dir.known.TopicList(wait)
	if list == nil {
		return topicregex.Note{}, nil
	}
	if list != s.list {
		s.list, s.matches = list, nil
		for _, name := range topicregex.Match(s.regex, list.Names) {
			s.matches = append(s.matches, u.grant(right{acl.Topic, acl.Describe, name}))
		}
	}
	guarded := u.srv.cfg.Rights.Mode != RightsOff && (u.login != nil || !u.srv.anonymous.unguarded(u.srv.clock()))
	if guarded {
		if err := u.refreshRights(s.matches, wait); err != nil {
			return topicregex.Note{}, err
		}
	}
	note := topicregex.Note{Regex: s.regex, Topics: make([]string, 0, len(s.matches))}
	for _, g := range s.matches {
		switch state := g.state.Load(); {
		case !guarded || state&1 == 1:
			note.Topics = append(note.Topics, g.name)
		case state == 0:
			return topicregex.Note{}, nil
		}
	}
	return note, nil
}

// refreshRights probes the rights whose verdicts are old, denials too. Without wait, a later call sees the new verdicts.
func (u *upstream) refreshRights(grants []*grant, wait bool) error {
	now, cache := u.srv.clock(), u.srv.cfg.Rights.Cache
	var due []*grant
	for _, g := range grants {
		unasked := g.state.Load() == 0 && g.asked.Load() == 0
		if wait && g.verdict(now, cache) == acl.Unknown || unasked || g.needsRenewal(now, cache) {
			due = append(due, g)
		}
	}
	switch {
	case due == nil:
	case wait:
		return u.askRights(due)
	default:
		u.renew(now, due...)
	}
	return nil
}
