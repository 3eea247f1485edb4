package gateway

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

func refuseAddOffsetsToTxn(_ *upstream, msg kmsg.Request) (wire.Verdict, error) {
	resp := msg.ResponseKind().(*kmsg.AddOffsetsToTxnResponse)
	resp.ErrorCode = codeCoordinatorLoading
	return wire.Verdict{Resp: resp}, nil
}
