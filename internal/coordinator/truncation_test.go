package coordinator

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// The group waits for the worker to go back by itself. It is a round of lookups that ends this wait, and so proposes a record.
func TestAWorkerThatMissesATruncationIsRewound(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const logCheck = 20 * time.Second
		w := newWorld(t, func(c *Config) { c.Group.LogCheck = logCheck }).lead()
		a := w.ranger("g", "a")
		a.take(a.join())
		synctest.Wait()
		w.kafka.set(func() { w.kafka.ends[0] = 10 })
		code, _ := a.commit(0, 10)
		require.Zero(t, code)
		pass := func(d time.Duration) {
			for range d / time.Second {
				w.clock.advance(time.Second)
				get[*kmsg.HeartbeatResponse](t, w.send(&kmsg.HeartbeatRequest{Group: "g", MemberID: a.ID, Generation: a.Generation}, 4))
				synctest.Wait()
			}
		}

		pass(logCheck)
		lookups, deliver := w.loop.Backlogs()
		for i := range lookups {
			b := &lookups[i]
			b.End.LeaderEpoch = keyrange.NoLeaderEpoch
			if b.Partition == 0 {
				b.End.Offset = 8
				b.Evidence = []event.Evidence{{Offset: 10, LeaderEpoch: keyrange.NoLeaderEpoch, Truncated: true, At: 5}}
			}
		}
		deliver(lookups)
		synctest.Wait()
		require.EqualValues(t, 10, w.progress("g", 0).Steps[0].Position.Offset)

		pass(logCheck / 2)
		w.loop.Backlogs()
		synctest.Wait()
		require.EqualValues(t, 5, w.progress("g", 0).Steps[0].Position.Offset)
		leave := &kmsg.LeaveGroupRequest{Group: "g", Members: []kmsg.LeaveGroupRequestMember{{MemberID: a.ID}}}
		require.Zero(t, get[*kmsg.LeaveGroupResponse](t, w.send(leave, 4)).Members[0].ErrorCode)
	})
}
