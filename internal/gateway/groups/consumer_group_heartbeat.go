package groups

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/internal/auth/aclcache"
	"github.com/coordinatord/coordinatord/internal/codec/topicregex"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

// A subscription regex matches only the topics that its member may describe, and only the daemon that has the member's login can check
// that. So the gateway resolves regexes and adds the result to heartbeats in a tagged field, the note. Most heartbeats do not repeat the
// regex: the gateway learns it from the response to a heartbeat with a note.

const (
	// noteInterval is the longest time between two notes of a member, which may have changed its regex over another connection.
	noteInterval = time.Minute
	// maxSubscribers bounds the members that are remembered for one connection. A client has one.
	maxSubscribers = 10_000
)

// subscriber is a connection's state of one member's regex subscription.
type subscriber struct {
	regex   string            // "": none
	list    *kafka.TopicList  // the topic list in which the matches were found; nil: none is known
	matches []*aclcache.Grant // DESCRIBE on each matching topic
	noted   topicregex.Note   // the last note that the coordinator has accepted
	notedAt int64             // by the server's clock; 0: never
}

// resolveRegex adds a note to an authorized heartbeat if the matching topics have changed or the regex may have. It waits for Kafka only
// if the request has a regex that is new to the connection.
func (cn *Conn) resolveRegex(req *wire.Request, msg *kmsg.ConsumerGroupHeartbeatRequest) (wire.Permission, error) {
	if msg.UnknownTags.Len() > 0 { // a client must not write its own note
		msg.UnknownTags = kmsg.Tags{}
		req.Body = msg.AppendTo(nil)
	}
	key := messages.Member{Group: msg.Group, ID: msg.MemberID}
	if msg.MemberEpoch < 0 {
		delete(cn.subscribers, key)
		return wire.Permission{}, nil
	}
	s, stated := cn.subscribers[key], msg.SubscribedTopicRegex
	first := s == nil || msg.MemberEpoch == 0 || stated != nil && *stated != s.regex
	if first {
		s = new(subscriber)
		if stated != nil && topicregex.Check(*stated) == "" {
			s.regex = strings.Clone(*stated)
		}
	}
	if refusal := cn.findMatches(s, first); refusal != "" {
		delete(cn.subscribers, key)
		return wire.Permission{Resp: &kmsg.ConsumerGroupHeartbeatResponse{
			Version: msg.Version, ErrorCode: kerr.InvalidRegularExpression.Code, ErrorMessage: new(refusal),
		}}, nil
	}
	note, err := cn.noteOf(s, first)
	now := cn.cfg.Clock()
	changed := note.Regex != "" && (note.Regex != s.noted.Regex || !slices.Equal(note.Topics, s.noted.Topics))
	if err != nil || !first && !changed && time.Duration(now-s.notedAt) < noteInterval {
		return wire.Permission{}, err
	}
	note.Put(&msg.UnknownTags)
	req.Body = msg.AppendTo(nil)
	s.noted, s.notedAt = note, now
	return wire.Permission{Finish: cn.learnRegex(key, s)}, nil
}

// learnRegex removes the note from the response, and keeps its regex. After an error the member is forgotten, since the request may or
// may not have taken effect.
func (cn *Conn) learnRegex(key messages.Member, s *subscriber) func(kmsg.Response) (kmsg.Response, error) {
	return func(msg kmsg.Response) (kmsg.Response, error) {
		resp := msg.(*kmsg.ConsumerGroupHeartbeatResponse)
		note, ok := topicregex.Get(&resp.UnknownTags)
		resp.UnknownTags = kmsg.Tags{}
		if !ok {
			delete(cn.subscribers, key)
			return resp, nil
		}
		if note.Regex != s.regex {
			*s = subscriber{regex: note.Regex, notedAt: s.notedAt}
		}
		if cn.subscribers == nil || len(cn.subscribers) > maxSubscribers {
			cn.subscribers = make(map[messages.Member]*subscriber)
		}
		cn.subscribers[messages.Member{Group: strings.Clone(key.Group), ID: strings.Clone(key.ID)}] = s
		return resp, nil
	}
}

// findMatches brings the matches of a member's regex up to date, or returns why the regex is refused.
func (cn *Conn) findMatches(s *subscriber, wait bool) (refusal string) {
	if s.regex == "" {
		return ""
	}
	list := cn.cfg.Metadata.TopicList(wait)
	if list == s.list {
		return ""
	}
	s.list, s.matches = list, nil
	if list == nil {
		return ""
	}
	names, refusal := topicregex.Match(s.regex, list.Names)
	for _, name := range names {
		s.matches = append(s.matches, cn.acls.Grant(acl.Topic, acl.Describe, name))
	}
	return refusal
}

// noteOf returns the topics of a member's regex. The note is empty while the topic list or a permission is unknown: an incomplete list
// would revoke partitions from the member.
func (cn *Conn) noteOf(s *subscriber, wait bool) (topicregex.Note, error) {
	if s.list == nil {
		return topicregex.Note{}, nil
	}
	enforced := cn.cfg.GroupACLs && (cn.upstream.HasLogin() || !cn.cfg.ACLs.NoAuthorizer())
	if enforced {
		if err := cn.acls.Refresh(s.matches, wait); err != nil {
			return topicregex.Note{}, err
		}
	}
	note := topicregex.Note{Regex: s.regex, Topics: make([]string, 0, len(s.matches))}
	for _, g := range s.matches {
		switch verdict := g.Latest(); {
		case !enforced || verdict == acl.Allowed:
			note.Topics = append(note.Topics, g.Name())
		case verdict == acl.Unknown:
			return topicregex.Note{}, nil
		}
	}
	return note, nil
}
