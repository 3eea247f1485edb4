package gateway

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// refuseInitProducerID answers COORDINATOR_LOAD_IN_PROGRESS, after which Java's transaction manager retries also without a
// transactional id. NOT_COORDINATOR would send it to look up a null id.
func refuseInitProducerID(_ *upstream, msg kmsg.Request) (wire.Verdict, error) {
	resp := msg.ResponseKind().(*kmsg.InitProducerIDResponse)
	resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = codeCoordinatorLoading, -1, -1
	return wire.Verdict{Resp: resp}, nil
}
