package relay

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/wire"
)

// TestPassedOn: the leader sees the client, not the node that it is connected to, and its answer goes back as it is.
func TestPassedOn(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 2)
		r.lead(1, 7)
		c := r.nodes[1].client(t)
		defer c.ended()
		a := c.heartbeat(5)
		call := r.nodes[0].calls.take(t)
		require.EqualValues(t, 5, call.Msg.(*kmsg.HeartbeatRequest).Generation)
		require.EqualValues(t, 3, call.Msg.GetVersion())
		require.Equal(t, "client", call.ClientID)
		require.Equal(t, "/192.0.2.7", call.Host)
		require.EqualValues(t, 3, call.Broker)
		require.EqualValues(t, 7, call.Term)
		call.To.Reply(&kmsg.HeartbeatResponse{Version: 3, ErrorCode: 27})
		require.EqualValues(t, 27, codeOf(t, get(t, a)))

		a = c.send(&kmsg.ListGroupsRequest{}, 4)
		r.nodes[0].calls.take(t).To.Reply(&kmsg.ListGroupsResponse{Version: 4, Groups: []kmsg.ListGroupsResponseGroup{{Group: "g"}}})
		require.Equal(t, "g", get(t, a).(*kmsg.ListGroupsResponse).Groups[0].Group, "decoded: the gateway looks into it")

		a = c.heartbeat(6)
		r.nodes[0].calls.take(t).To.Reply(nil)
		require.Nil(t, get(t, a), "the connection is to be closed")

		own := r.nodes[0].client(t)
		defer own.ended()
		a = own.heartbeat(8)
		accept(r.nodes[0].calls.take(t))
		require.Zero(t, codeOf(t, get(t, a)))
	})
}

// slow is a coordinator that has to ask Kafka for the requests of one client first.
type slow struct {
	calls
	asked, told chan struct{}
}

func (s slow) Serve(c coordinator.Call) {
	if h, ok := c.Msg.(*kmsg.HeartbeatRequest); ok && h.Generation == 1 {
		s.asked <- struct{}{}
		<-s.told
	}
	s.calls.Serve(c)
}

// TestOrder: the requests of a connection reach the coordinator in their order, and nobody waits for another connection.
func TestOrder(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 2)
		s := slow{make(calls), make(chan struct{}), make(chan struct{})}
		r.nodes[0].server.cfg.Coordinator = s
		r.lead(1, 1)
		stuck := r.nodes[1].client(t)
		defer stuck.ended()
		stuck.heartbeat(1)
		stuck.heartbeat(2)
		<-s.asked
		const clients, each = 8, 200
		for i := range clients {
			c := r.nodes[1].client(t)
			defer c.ended()
			for j := range each {
				c.commit(int64(i*each + j))
			}
		}
		next := make(map[int64]int64)
		for range clients * each {
			at := offset(t, s.take(t))
			require.Equal(t, next[at/each], at%each)
			next[at/each]++
		}
		close(s.told)
		for _, want := range []int32{1, 2} {
			require.Equal(t, want, s.take(t).Msg.(*kmsg.HeartbeatRequest).Generation)
		}
	})
}

// TestWaitsForALeader: a request waits until there is one, and is refused when that takes too long; nobody but a leader
// acknowledges a heartbeat.
func TestWaitsForALeader(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 2)
		c := r.nodes[1].client(t)
		defer c.ended()
		a := c.heartbeat(1)
		a.none(t)
		require.Equal(t, 1, r.nodes[1].router.stalled())
		r.lead(1, 1)
		accept(r.nodes[0].calls.take(t))
		require.Zero(t, codeOf(t, get(t, a)))

		r = newRig(t, 1, func(c *RouterConfig) { c.Timeout = 20 * time.Millisecond })
		c = r.nodes[0].client(t)
		defer c.ended()
		for _, sent := range []struct {
			msg     kmsg.Request
			version int16
			code    int16
		}{
			{&kmsg.HeartbeatRequest{Group: "g"}, 4, 16},
			{&kmsg.JoinGroupRequest{Group: "g", SessionTimeoutMillis: 10000}, 9, 16},
			{&kmsg.SyncGroupRequest{Group: "g"}, 5, 16},
			{&kmsg.LeaveGroupRequest{Group: "g"}, 5, 16},
			{&kmsg.ListGroupsRequest{}, 4, 14},
		} {
			start := time.Now()
			require.Equal(t, sent.code, codeOf(t, get(t, c.send(sent.msg, sent.version))), "%T", sent.msg)
			require.Equal(t, 20*time.Millisecond, time.Since(start))
		}
		require.EqualValues(t, 16, codeOf(t, get(t, c.commit(1))))
		require.Zero(t, r.nodes[0].router.stalled())
	})
}

// TestNewLeader: what had no effect goes to the next leader in its order, what nobody knows of only if no client could see
// it twice.
func TestNewLeader(t *testing.T) {
	for name, via := range map[string]int{"through a follower": 2, "through the old leader": 0} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				r := newRig(t, 3)
				r.lead(1, 1)
				c := r.nodes[via].client(t)
				defer c.ended()
				answers := []answer{c.commit(0), c.heartbeat(1), c.commit(2), c.heartbeat(3), c.commit(4)}
				calls := r.nodes[0].calls
				first := calls.take(t)
				accept(first)
				require.Zero(t, codeOf(t, get(t, answers[0])))
				rest := []func(bool){}
				for range answers[1:] {
					call := calls.take(t)
					rest = append(rest, func(untouched bool) { decline(call, untouched) })
				}
				r.lead(2, 2)
				rest[3](true)  // commit 4
				rest[2](false) // heartbeat 3
				rest[1](false) // commit 2
				rest[0](true)  // heartbeat 1
				require.EqualValues(t, 16, codeOf(t, get(t, answers[2])), "it may have been committed")
				next := r.nodes[1].calls
				for _, want := range []int32{1, 3} {
					call := next.take(t)
					require.Equal(t, want, call.Msg.(*kmsg.HeartbeatRequest).Generation)
					require.EqualValues(t, 2, call.Term)
					accept(call)
				}
				last := next.take(t)
				require.EqualValues(t, 4, offset(t, last))
				accept(last)
				for _, i := range []int{1, 3, 4} {
					require.Zero(t, codeOf(t, get(t, answers[i])))
				}
				calls.none(t)
			})
		})
	}
}

// TestOvertakenCommit: a commit that came back is not sent behind a later one that was served.
func TestOvertakenCommit(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 1)
		r.lead(1, 1)
		c := r.nodes[0].client(t)
		defer c.ended()
		first, second, third := c.commit(1), c.commit(2), c.commit(3)
		calls := r.nodes[0].calls
		one, two, three := calls.take(t), calls.take(t), calls.take(t)
		decline(one, true)
		decline(three, true)
		calls.none(t)
		accept(two)
		require.EqualValues(t, 16, codeOf(t, get(t, first)))
		require.Zero(t, codeOf(t, get(t, second)))
		again := calls.take(t)
		require.EqualValues(t, 3, offset(t, again))
		accept(again)
		require.Zero(t, codeOf(t, get(t, third)))
	})
}

// TestKilledLeader: its links end with it.
func TestKilledLeader(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 3)
		r.lead(1, 1)
		c := r.nodes[2].client(t)
		defer c.ended()
		join := c.send(&kmsg.JoinGroupRequest{Group: "g", MemberID: "m", SessionTimeoutMillis: 10000}, 9)
		r.nodes[0].calls.take(t)
		other := r.nodes[2].client(t)
		defer other.ended()
		commit := other.commit(1)
		r.nodes[0].calls.take(t)
		old := r.nodes[2].client(t)
		defer old.ended()
		dynamic := old.send(&kmsg.JoinGroupRequest{Group: "g", SessionTimeoutMillis: 10000}, 3)
		r.nodes[0].calls.take(t)
		killed := time.Now()
		r.gates[2].freeze(everybody, true) // unlike Close, a killed process does not announce the end of its term
		r.nodes[0].server.Close()
		r.gates[2].cut()
		r.gates[2].freeze(everybody, false)
		require.EqualValues(t, 16, codeOf(t, get(t, commit)), "the client asks again itself")
		require.GreaterOrEqual(t, time.Since(killed), lossDelay)
		require.EqualValues(t, 16, codeOf(t, get(t, dynamic)), "a second one would be another member")
		join.none(t)
		r.lead(2, 2)
		again := r.nodes[1].calls.take(t)
		require.Equal(t, "m", again.Msg.(*kmsg.JoinGroupRequest).MemberID)
		accept(again)
		require.Zero(t, codeOf(t, get(t, join)))
		r.nodes[1].calls.none(t)
	})
}

// TestSilentLeader: a leader whose port stands still is given up after a while, or as soon as there is another one.
func TestSilentLeader(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 3)
		r.lead(1, 1)
		c := r.nodes[2].client(t)
		defer c.ended()
		a := c.heartbeat(1)
		accept(r.nodes[0].calls.take(t))
		get(t, a)
		r.gates[2].freeze(everybody, true)
		a = c.heartbeat(2)
		lost := func() bool { return r.nodes[2].lines.FilterMessage("the link to the leader has ended").Len() > 0 }
		bubble.Await(t, "the timeout of the link", lost)
		require.Contains(t, fmt.Sprint(r.nodes[2].lines.FilterMessage("the link to the leader has ended").All()[0].ContextMap()), "no frame was received for")
		a.none(t)
		r.gates[2].freeze(everybody, false)
		r.gates[2].cut()
		for { // the first try may have got through after all
			call := r.nodes[0].calls.take(t)
			accept(call)
			select {
			case resp := <-a:
				require.Zero(t, codeOf(t, resp))
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	})
}

// TestClientGone: what a client has left behind is not sent again.
func TestClientGone(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 3)
		r.lead(1, 1)
		c := r.nodes[2].client(t)
		c.heartbeat(1)
		c.heartbeat(2)
		r.nodes[0].calls.take(t)
		r.nodes[0].calls.take(t)
		c.ended()
		waits := r.nodes[2].client(t)
		r.nodes[0].router.Resign()
		r.nodes[0].server.Close()
		bubble.Await(t, "the end of the link", func() bool { return r.nodes[2].router.current.Load() == nil })
		waits.heartbeat(3)
		waits.ended()
		r.lead(2, 2)
		r.nodes[1].calls.none(t)
		router := r.nodes[2].router
		router.mu.Lock()
		defer router.mu.Unlock()
		require.Empty(t, router.streams)
		require.Empty(t, router.waiting)
	})
}

// TestClientLeft: a client that has closed its half of the connection has given up on what waits. It is not sent any more.
func TestClientLeft(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 2)
		r.lead(1, 1)
		c, d := r.nodes[1].client(t), r.nodes[1].client(t)
		defer c.ended()
		defer d.ended()
		inFlight, served := c.commit(1), c.commit(2)
		calls := r.nodes[0].calls
		one, two := calls.take(t), calls.take(t)
		c.local.(wire.Leaver).Left()
		decline(one, true)
		accept(two)
		require.EqualValues(t, 16, codeOf(t, get(t, inFlight)))
		require.Zero(t, codeOf(t, get(t, served)))
		r.nodes[0].router.Resign()
		r.nodes[0].server.Resign()
		bubble.Await(t, "the end of the link", func() bool { return r.nodes[1].router.current.Load() == nil })
		waits := d.commit(3)
		waits.none(t)
		d.local.(wire.Leaver).Left()
		require.EqualValues(t, 16, codeOf(t, get(t, waits)))
		r.lead(1, 2)
		calls.none(t)
	})
}

// TestYield: a node that stops tells those to go elsewhere who could wait for long.
func TestYield(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 2)
		r.lead(1, 1)
		c, d, e := r.nodes[1].client(t), r.nodes[1].client(t), r.nodes[0].client(t)
		defer c.ended()
		defer d.ended()
		defer e.ended()
		join := c.send(&kmsg.JoinGroupRequest{Group: "g", MemberID: "m"}, 5)
		parked := r.nodes[0].calls.take(t)
		commit := d.commit(1)
		call := r.nodes[0].calls.take(t)
		r.nodes[1].router.Yield()
		require.EqualValues(t, 16, codeOf(t, get(t, join)))
		commit.none(t)
		accept(parked)
		accept(call)
		require.Zero(t, codeOf(t, get(t, commit)))
		join.none(t)
		commit = d.commit(2)
		decline(r.nodes[0].calls.take(t), true)
		require.EqualValues(t, 16, codeOf(t, get(t, commit)), "nothing waits any more")
	})
}

// TestEncoded: an answer that is passed on is the leader's, byte for byte.
func TestEncoded(t *testing.T) {
	req := &kmsg.HeartbeatRequest{Version: 4}
	e := &wire.Encoded{Request: req, Body: []byte{1, 2}}
	require.Equal(t, []byte{0, 1, 2}, e.AppendTo([]byte{0}))
	require.EqualValues(t, 12, e.Key())
	require.EqualValues(t, 4, e.GetVersion())
	require.True(t, e.IsFlexible())
}

// TestReplacedLeader: one that does not know that there is another is not listened to any more.
func TestReplacedLeader(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 3)
		r.lead(1, 1)
		c := r.nodes[2].client(t)
		defer c.ended()
		beat, other := c.heartbeat(1), c.commit(1)
		old, unaware := r.nodes[0].calls.take(t), r.nodes[0].calls.take(t)
		r.nodes[1].router.Lead(2)
		r.nodes[1].server.Lead(2)
		require.EqualValues(t, 16, codeOf(t, get(t, other)), "it may have been committed")
		accept(r.nodes[1].calls.take(t))
		require.Zero(t, codeOf(t, get(t, beat)))
		accept(old)
		accept(unaware)
		r.nodes[0].said(t, "it knows a newer leader")
		require.EqualValues(t, 2, r.nodes[2].router.current.Load().term)
	})
}

// TestQuery: the leader answers what operators ask any node.
func TestQuery(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 2)
		for _, n := range r.nodes {
			n.server.cfg.Query = func(_ context.Context, target string) (int, []byte) {
				return 404, []byte(fmt.Sprintf("%s from %d", target, n.id))
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		_, _, err := r.nodes[1].router.Query(ctx, "/v1/groups")
		require.ErrorIs(t, err, context.DeadlineExceeded)
		r.lead(1, 1)
		status, body, err := r.nodes[1].router.Query(t.Context(), "/v1/groups?x=y")
		require.NoError(t, err)
		require.Equal(t, 404, status)
		require.Equal(t, "/v1/groups?x=y from 1", string(body))
		_, _, err = r.nodes[0].router.Query(t.Context(), "/v1/groups")
		require.ErrorIs(t, err, ErrHere)
	})
}
