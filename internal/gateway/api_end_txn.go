package gateway

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/wire"
)

// gateEndTxn forwards EndTxn, and responds once the transaction's offsets are committed or dropped. After COORDINATOR_NOT_AVAILABLE the
// client repeats the request, and Kafka repeats its response.
func (u *upstream) gateEndTxn(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.EndTxnRequest)
	unavailable := &kmsg.EndTxnResponse{Version: h.Version, ErrorCode: errcode.CoordinatorNotAvailable, ProducerID: -1, ProducerEpoch: -1}
	if u.brokerUnreachable() {
		return wire.Verdict{Resp: unavailable}, nil
	}
	var verdict wire.Verdict
	replicated := u.srv.cfg.Transactions.EndTxn(u.srv.ctx, req.TransactionalID, req.Commit, u.broker, func() bool {
		verdict, err = u.forwardGated(h, req)
		return err == nil && verdict.Resp.(*kmsg.EndTxnResponse).ErrorCode == errcode.None
	})
	if !replicated {
		u.noteTxnRefused(req.TransactionalID)
		verdict.Resp = unavailable
	}
	return verdict, err
}

func refuseEndTxn(_ *upstream, msg kmsg.Request) (wire.Verdict, error) {
	resp := msg.ResponseKind().(*kmsg.EndTxnResponse)
	resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = errcode.CoordinatorLoading, -1, -1
	return wire.Verdict{Resp: resp}, nil
}
