package admin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/streamsproto"
	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
)

// createTimeoutMillis is the time that Kafka's controller gets to create internal topics. A heartbeat's response waits for it.
const createTimeoutMillis = 5000

// CreateInternalTopics creates the missing topics of a streams group. It returns the text that Kafka appends to the group's status after a
// failure, or "". As in Kafka, no topic is created unless the client may create all of them.
func (cn *Conn) CreateInternalTopics(clientID string, topics []kmsg.CreateTopicsRequestTopic) (failure string, err error) {
	const unreachable = "; Creation failed: Kafka cannot be reached."
	version, err := cn.upstream.ForwardedVersion(int16(kmsg.CreateTopics))
	if err != nil {
		return unreachable, nil //nolint:nilerr // The next heartbeat tries again.
	}
	req := &kmsg.CreateTopicsRequest{Version: version, Topics: topics, TimeoutMillis: createTimeoutMillis}
	var denied, failed []string
	for _, req.ValidateOnly = range []bool{true, false} {
		resp, err := cn.upstream.TryRoundTrip(clientID, req, messages.BrokerWriteTimeout)
		if resp == nil {
			return unreachable, err
		}
		if denied, failed = creationFailures(resp.(*kmsg.CreateTopicsResponse)); denied != nil {
			return "; Unauthorized to CREATE on topics " + streamsproto.Shorten(strings.Join(denied, ", ")) + ".", nil
		}
	}
	if failed != nil {
		return "; Creation failed: " + streamsproto.Shorten(strings.Join(failed, ", ")) + ".", nil
	}
	return "", nil
}

// creationFailures returns the topics that the client may not create, and the other failures with their reasons.
func creationFailures(resp *kmsg.CreateTopicsResponse) (denied, failed []string) {
	for i := range resp.Topics {
		switch t := &resp.Topics[i]; t.ErrorCode {
		case errcode.None, kerr.TopicAlreadyExists.Code: // another member was faster
		case kerr.TopicAuthorizationFailed.Code:
			denied = append(denied, t.Topic)
		default:
			reason := errcode.Text(t.ErrorCode)
			if t.ErrorMessage != nil && *t.ErrorMessage != "" {
				reason = *t.ErrorMessage
			}
			failed = append(failed, fmt.Sprintf("%s (%s)", t.Topic, reason))
		}
	}
	slices.Sort(denied)
	slices.Sort(failed)
	return denied, failed
}
