package gateway

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// gateEndTxn passes EndTxn on, and answers once the transaction's offsets count or are dropped. After COORDINATOR_NOT_AVAILABLE the
// client repeats the request, and Kafka repeats its answer.
func (u *upstream) gateEndTxn(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.EndTxnRequest)
	var verdict wire.Verdict
	settled := u.srv.cfg.Transactions.EndTxn(u.srv.ctx, req.TransactionalID, req.Commit, u.broker, func() bool {
		verdict, err = u.forwardGated(h, req)
		return err == nil && verdict.Resp.(*kmsg.EndTxnResponse).ErrorCode == codeNone
	})
	if !settled {
		u.noteUnsettled(req.TransactionalID)
		verdict.Resp = &kmsg.EndTxnResponse{Version: h.Version, ErrorCode: codeCoordinatorNotAvailable, ProducerID: -1, ProducerEpoch: -1}
	}
	return verdict, err
}

func refuseEndTxn(_ *upstream, msg kmsg.Request) (wire.Verdict, error) {
	resp := msg.ResponseKind().(*kmsg.EndTxnResponse)
	resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = codeCoordinatorLoading, -1, -1
	return wire.Verdict{Resp: resp}, nil
}
