package gateway

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/gateway/internal/errcode"
	"github.com/coordinatord/coordinatord/wire"
)

// viewShareFetch refuses a ShareFetch that names a view. Kafka would respond with UNKNOWN_TOPIC_ID, which clients retry forever.
func (u *upstream) viewShareFetch(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.ShareFetchRequest)
	for i := range req.Topics {
		if v := u.srv.dir.metadata.Views().WithID(req.Topics[i].TopicID); v != nil {
			resp := req.ResponseKind().(*kmsg.ShareFetchResponse)
			resp.ErrorCode, resp.ErrorMessage = errcode.InvalidRequest, notForShareGroups(v)
			return wire.Verdict{Resp: resp}, nil
		}
	}
	return wire.Verdict{Pass: true}, nil
}

// rewriteShareFetch replaces the endpoints, which a response has only after a change of leader.
func (d *Directory) rewriteShareFetch(version int16, body []byte) ([]byte, error) {
	return d.rewriteLeaderHints(int16(kmsg.ShareFetch), version, body)
}
