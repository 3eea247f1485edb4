package coordinator

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// result is how a request ended that another node could serve.
type result struct {
	resp                kmsg.Response
	declined, untouched bool
}

// elsewhere is a [Decliner].
type elsewhere chan result

func (e elsewhere) Reply(resp kmsg.Response)                   { e <- result{resp: resp} }
func (e elsewhere) Decline(resp kmsg.Response, untouched bool) { e <- result{resp, true, untouched} }

func (e elsewhere) get(t *testing.T) result {
	t.Helper()
	select {
	case o := <-e:
		return o
	case <-time.After(bubble.Timeout):
		t.Fatal("no answer")
		panic("unreachable")
	}
}

func (w *world) ask(msg kmsg.Request, version int16, term uint64) elsewhere {
	msg.SetVersion(version)
	e := make(elsewhere, 1)
	w.loop.Serve(Call{Msg: msg, ClientID: "client", Host: "/127.0.0.1", Broker: -1, Term: term, To: e})
	return e
}

func TestDeclined(t *testing.T) {
	untouched := func(t *testing.T, e elsewhere) {
		t.Helper()
		o := e.get(t)
		require.True(t, o.declined && o.untouched, "%+v", o)
		require.NotNil(t, o.resp)
	}
	unknown := func(t *testing.T, e elsewhere) {
		t.Helper()
		o := e.get(t)
		require.True(t, o.declined && !o.untouched, "%+v", o)
		require.NotNil(t, o.resp)
	}
	answered := func(t *testing.T, e elsewhere) {
		t.Helper()
		require.False(t, e.get(t).declined)
	}
	commit := func(w *world, id string, generation int32) elsewhere {
		return w.ask(commitRequest("g", id, generation, "orders", 0, 7), 8, 1)
	}

	subtest(t, "a follower does not even acknowledge heartbeats", func(t *testing.T) {
		w := newWorld(t)
		e := w.ask(&kmsg.HeartbeatRequest{Group: "g", MemberID: "m"}, 3, 0)
		o := e.get(t)
		require.True(t, o.declined && o.untouched)
		require.EqualValues(t, 16, o.resp.(*kmsg.HeartbeatResponse).ErrorCode)
		untouched(t, w.ask(joinRequest("g", ""), 3, 0))
		untouched(t, w.ask(&kmsg.ListGroupsRequest{}, 4, 0))
	})
	subtest(t, "a request of another term", func(t *testing.T) {
		w := newWorld(t)
		w.loop.Lead(4)
		untouched(t, w.ask(&kmsg.HeartbeatRequest{Group: "g", MemberID: "m"}, 3, 3))
		answered(t, w.ask(&kmsg.HeartbeatRequest{Group: "g", MemberID: "m"}, 3, 4))
		answered(t, w.ask(&kmsg.HeartbeatRequest{Group: "g", MemberID: "m"}, 3, 0))
		w.loop.Resign(2)
		w.loop.Lead(6)
		untouched(t, w.ask(&kmsg.HeartbeatRequest{Group: "g", MemberID: "m"}, 3, 4))
	})
	subtest(t, "what was under way when leadership ended", func(t *testing.T) {
		w := newWorld(t).lead()
		id, generation := w.member("g")
		require.Zero(t, commitCode(t, w.commit("g", id, generation, 1)))
		synctest.Wait()
		w.log.set(func() { w.log.manual = true })
		under := commit(w, id, generation)
		w.log.requireState(t, "the commit", func() bool { return len(w.log.queue) == 1 })
		read := w.ask(&kmsg.DescribeGroupsRequest{Groups: []string{"g"}}, 5, 1)
		parked := w.ask(joinRequest("g", id), 3, 1)
		synctest.Wait()
		w.loop.Resign(2)
		unknown(t, under)
		unknown(t, parked)
		untouched(t, read)
	})
	subtest(t, "commits that are known not to be in the log", func(t *testing.T) {
		w := newWorld(t).lead()
		id, generation := w.member("g")
		require.Zero(t, commitCode(t, w.commit("g", id, generation, 1)))
		synctest.Wait()
		w.log.set(func() { w.log.refuse = errNotLeader })
		untouched(t, commit(w, id, generation))
		w.log.set(func() { w.log.refuse, w.log.manual = nil, true })
		for _, maybe := range []bool{false, true} {
			e := commit(w, id, generation)
			w.log.requireState(t, "the commit", func() bool { return len(w.log.queue) == 1 })
			w.log.fail(1, errNotLeader, maybe)
			if maybe {
				unknown(t, e)
			} else {
				untouched(t, e)
			}
		}
		w.log.deliver(1)
		e := commit(w, id, generation)
		w.log.requireState(t, "the commit", func() bool { return len(w.log.queue) == 1 })
		w.log.fail(1, errors.New("slow"), false)
		answered(t, e) // this node leads: the client tries again by itself
		e = w.ask(&kmsg.LeaveGroupRequest{Group: "g", MemberID: id}, 2, 1)
		w.log.requireState(t, "the empty group", func() bool { return len(w.log.queue) == 1 })
		w.log.fail(1, errNotLeader, false)
		untouched(t, e)
	})
	subtest(t, "a loop that is closed", func(t *testing.T) {
		w := newWorld(t).lead()
		w.loop.Close()
		untouched(t, w.ask(&kmsg.HeartbeatRequest{Group: "g", MemberID: "m"}, 3, 1))
	})
}
