package groups

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// If its assignment changes while it repeats an OffsetFetch, librdkafka starts at the offset beside UNSTABLE_OFFSET_COMMIT. Kafka's -1
// then means auto.offset.reset, which repeats or skips records. Lanes and hand-overs change assignments more often than Kafka does.

// offsetStored is librdkafka's RD_KAFKA_OFFSET_STORED, for which it fetches the committed offset again.
const offsetStored = -1000

// withUnstableMarked makes the response to an OffsetFetch have offsetStored in its unstable partitions, whichever home gives it.
func withUnstableMarked(p wire.Permission) wire.Permission {
	if p.Resp != nil {
		markUnstable(p.Resp)
		return p
	}
	return thenAmend(p, func(resp kmsg.Response) error {
		markUnstable(resp)
		return nil
	})
}

func markUnstable(msg kmsg.Response) {
	resp, ok := msg.(*kmsg.OffsetFetchResponse)
	if !ok {
		return
	}
	mark := func(code int16, offset *int64) {
		if code == kerr.UnstableOffsetCommit.Code {
			*offset = offsetStored
		}
	}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			mark(t.Partitions[i].ErrorCode, &t.Partitions[i].Offset)
		}
	}
	for _, g := range resp.Groups {
		for _, t := range g.Topics {
			for i := range t.Partitions {
				mark(t.Partitions[i].ErrorCode, &t.Partitions[i].Offset)
			}
		}
	}
}
