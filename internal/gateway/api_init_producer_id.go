package gateway

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/wire"
)

// gateInitProducerID forwards InitProducerId once the outcome of the id's last transaction, which it overwrites, is no longer needed.
func (u *upstream) gateInitProducerID(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.InitProducerIDRequest)
	if req.TransactionalID == nil {
		return wire.Verdict{Pass: true}, nil
	}
	unavailable := &kmsg.InitProducerIDResponse{Version: h.Version, ErrorCode: errcode.CoordinatorNotAvailable, ProducerID: -1, ProducerEpoch: -1}
	if u.brokerUnreachable() {
		return wire.Verdict{Resp: unavailable}, nil
	}
	var verdict wire.Verdict
	if !u.srv.cfg.Transactions.InitProducerID(u.srv.ctx, *req.TransactionalID, u.broker, func() { verdict, err = u.forwardGated(h, req) }) {
		u.noteTxnRefused(*req.TransactionalID)
		verdict.Resp = unavailable
	}
	return verdict, err
}

// refuseInitProducerID responds with COORDINATOR_LOAD_IN_PROGRESS, after which Java's transaction manager retries also without a
// transactional id. NOT_COORDINATOR would make it look up a null id.
func refuseInitProducerID(_ *upstream, msg kmsg.Request) (wire.Verdict, error) {
	resp := msg.ResponseKind().(*kmsg.InitProducerIDResponse)
	resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = errcode.CoordinatorLoading, -1, -1
	return wire.Verdict{Resp: resp}, nil
}
