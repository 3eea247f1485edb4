package wire

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestAHeldCommitIsDroppedIfItsClientHasHungUp(t *testing.T) {
	for name, test := range map[string]struct {
		slow            kmsg.Key
		hungUp, dropped bool
	}{
		"behind another request": {kmsg.Heartbeat, true, true},
		"by its authorization":   {kmsg.OffsetCommit, true, true},
		"the client waits":       {kmsg.Heartbeat, false, false},
		"nothing is slow":        {kmsg.JoinGroup, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t testing.TB) {
				up := newFakeUp()
				up.permit = func(r *Request) (Permission, error) {
					r.slot.conn.SetHungUp(func() bool { return test.hungUp })
					if r.Msg.Key() == test.slow.Int16() {
						time.Sleep(time.Second)
					}
					return Permission{}, nil
				}
				core, warnings := observer.New(zap.WarnLevel)
				r := newRigWith(t, Config{Log: zap.New(core)}, up)
				r.write(heartbeat(1), request(2, &kmsg.OffsetCommitRequest{Version: 8, Group: "g"}))
				answer(r.take())
				r.expect(1)
				if test.dropped {
					r.eof()
					r.idle()
					r.conn.LogEnd(<-r.end)
					require.Empty(t, warnings.All(), "a client may hang up")
					return
				}
				answer(r.take())
				r.expect(2)
			})
		})
	}
}
