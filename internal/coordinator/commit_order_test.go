package coordinator

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestADelayedCommitDoesNotUndoALaterOne(t *testing.T) {
	for _, admitted := range []bool{true, false} {
		bubble.Run(t, func(t *testing.T) {
			slow := commitRequest("g", "", -1, "orders", 0, 25)
			w := newWorld(t, func(c *Config) {
				c.Admit = func(_ context.Context, msg kmsg.Request) image.Code {
					if msg == slow {
						time.Sleep(time.Second)
					}
					if msg != slow || admitted {
						return image.None
					}
					return image.NotCoordinator
				}
			}).lead()
			first := make(chan reply, 1)
			go func() { first <- w.send(slow, 8) }()
			synctest.Wait()
			require.Zero(t, commitCode(t, w.commit("other", "", -1, 1)))
			require.Empty(t, first, "other clients do not wait")
			require.Zero(t, commitCode(t, w.commit("g", "", -1, 27)))
			require.Equal(t, admitted, commitCode(t, <-first) == 0)
			_, offset := fetched(t, w.fetch("g"))
			require.EqualValues(t, 27, offset)
		})
	}
}

func TestACommitWaitsForReservedTurns(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		queued, dropped := w.loop.Reserve("g", "", "client"), w.loop.Reserve("g", "", "client")
		later := make(chan reply, 1)
		go func() { later <- w.commit("g", "", -1, 27) }()
		dropped.End()
		synctest.Wait()
		require.Empty(t, later)
		msg := commitRequest("g", "", -1, "orders", 0, 25)
		msg.Version = 8
		w.loop.Serve(Call{Msg: msg, ClientID: "client", Turn: queued, To: make(reply, 1)})
		require.Zero(t, commitCode(t, <-later))
		_, offset := fetched(t, w.fetch("g"))
		require.EqualValues(t, 27, offset)
		require.Empty(t, w.loop.commitOrder.lines)
		require.Empty(t, w.loop.commitOrder.ended)
	})
}
