package gateway_test

import (
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
)

func TestACommitOnAConnectionFromBeforeLevel2IsRepeatedOnANewOne(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var level atomic.Int32
		level.Store(1)
		s := newStand(t, 1, localFunc(echo), nil)
		gateway.SetTransactionVersion(s.dir, func() int16 { return int16(level.Load()) })
		commit := func(version int16) kmsg.Request { return &kmsg.TxnOffsetCommitRequest{Version: version, Group: "g"} }
		old := dialRaw(t, s.port(0))
		old.ask(1, newAPIVersions(4))
		old.ask(2, commit(4))

		level.Store(2)
		old.ask(3, commit(3)) // librdkafka has no version 2
		old.send(4, commit(4))
		old.closed()

		renewed := dialRaw(t, s.port(0))
		renewed.ask(1, newAPIVersions(4))
		renewed.ask(2, commit(5))
		renewed.ask(3, commit(4)) // a producer may stay at version 1
	})
}
