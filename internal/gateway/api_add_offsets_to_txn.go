package gateway

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/wire"
)

func refuseAddOffsetsToTxn(_ *upstream, msg kmsg.Request) (wire.Verdict, error) {
	resp := msg.ResponseKind().(*kmsg.AddOffsetsToTxnResponse)
	resp.ErrorCode = errcode.CoordinatorLoading
	return wire.Verdict{Resp: resp}, nil
}
