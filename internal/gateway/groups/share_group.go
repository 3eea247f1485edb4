package groups

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/wire"
)

// The APIs that go to a share group's coordinator in Kafka: ShareGroupHeartbeat, ShareGroupDescribe, and those for offsets.

// ShareGroup notes the group of a request whose response does not name it. It refuses a subscription to a view, which Kafka
// would accept and never assign.
func (cn *Conn) ShareGroup(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	var group string
	switch req := msg.(type) {
	case *kmsg.ShareGroupHeartbeatRequest:
		group = req.GroupID
		leaves := req.MemberEpoch < 0
		for _, topic := range req.SubscribedTopicNames {
			if v := cn.cfg.Metadata.Views().Named(topic); v != nil && !leaves {
				resp := req.ResponseKind().(*kmsg.ShareGroupHeartbeatResponse)
				resp.ErrorCode, resp.ErrorMessage = errcode.InvalidRequest, notForShareGroups(v)
				return wire.Verdict{Resp: resp}, nil
			}
		}
	case *kmsg.AlterShareGroupOffsetsRequest:
		group = req.GroupID
	case *kmsg.DeleteShareGroupOffsetsRequest:
		group = req.GroupID
	}
	return wire.Verdict{Pass: true, Note: strings.Clone(group)}, nil
}

func notForShareGroups(v *view.View) *string {
	return new(fmt.Sprintf("%s is a view, which share groups cannot read: subscribe to its topic", v.Name))
}

// NoteMisdirected redirects the groups that got NOT_COORDINATOR. Kafka checks ACLs first, so a client cannot redirect a group that it
// may not describe.
func (cn *Conn) NoteMisdirected(s wire.Slot, body []byte) ([]byte, error) {
	msg := kmsg.ResponseForKey(s.Key)
	if err := messages.Decode(msg, s.Version, body); err != nil {
		return nil, fmt.Errorf("cannot decode the broker's %s response: %w", kmsg.NameForKey(s.Key), err)
	}
	note := func(group string, code int16) {
		if code == kerr.NotCoordinator.Code {
			cn.redirect(group)
		}
	}
	requested, _ := s.Note.(string)
	switch resp := msg.(type) {
	case *kmsg.ShareGroupHeartbeatResponse:
		note(requested, resp.ErrorCode)
	case *kmsg.AlterShareGroupOffsetsResponse:
		note(requested, resp.ErrorCode)
	case *kmsg.DeleteShareGroupOffsetsResponse:
		note(requested, resp.ErrorCode)
	case *kmsg.ShareGroupDescribeResponse:
		for i := range resp.Groups {
			note(resp.Groups[i].GroupID, resp.Groups[i].ErrorCode)
		}
	case *kmsg.DescribeShareGroupOffsetsResponse:
		for i := range resp.Groups {
			note(resp.Groups[i].GroupID, resp.Groups[i].ErrorCode)
		}
	}
	return body, nil
}

// ShareFetch refuses a ShareFetch that names a view. Kafka would respond with UNKNOWN_TOPIC_ID, which clients retry forever.
func (cn *Conn) ShareFetch(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.ShareFetchRequest)
	for i := range req.Topics {
		if v := cn.cfg.Metadata.Views().WithID(req.Topics[i].TopicID); v != nil {
			resp := req.ResponseKind().(*kmsg.ShareFetchResponse)
			resp.ErrorCode, resp.ErrorMessage = errcode.InvalidRequest, notForShareGroups(v)
			return wire.Verdict{Resp: resp}, nil
		}
	}
	return wire.Verdict{Pass: true}, nil
}
