package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/classic"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// What a client sent may be carried out although it hears no answer, and what Kafka was asked may stay unanswered.

func TestHeartbeatAfterAnUnheardJoinAsksToJoinAgain(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a := w.worker("a")
	a.rejoin()
	require.Equal(t, image.None, a.beat())
	w.do(a.joinEvent()) // its connection broke before the answer
	assert.Equal(t, image.RebalanceInProgress, a.beat(), "nothing else tells it before it is removed for not syncing")
	a.rejoin()
	for range 7 { // longer than its rebalance timeout
		w.pass(10 * time.Second)
		require.Equal(t, image.None, a.beat())
	}
	assert.Equal(t, allSlots, a.slots(0))
}

func TestUnansweredStartOfADeletedTopicIsForgotten(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	w.silent = true
	a := w.worker("a")
	a.session = 10 * time.Minute
	a.join()
	w.topic("t", 2, 1) // created anew
	w.silent = false
	w.asked = nil // and Kafka never answers for the one that is gone
	for range 100 {
		w.pass(time.Second)
	}
}

func TestExpiryThatWasTakenForFailed(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a := w.worker("a")
	a.rejoin()
	w.Hold = true
	w.pass(a.session)
	require.Len(t, w.Pending, 1, "the record that removes it, the last member")
	gone := w.Pending[0]
	w.Pending = nil
	w.Step(event.ProposalFailed{Token: gone.Token, Err: image.CoordinatorNotAvailable})
	w.Apply(gone.Record)
	w.Hold = false
	w.pass(time.Minute)
	assert.Equal(t, image.UnknownMemberID, a.beat())
	assert.Zero(t, w.image().Phase)
}

func TestJoinOfAStaticMemberThatIsBeingReplacedIsFenced(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	instance := "i"
	old := w.worker("a")
	old.instance = &instance
	old.rejoin()
	w.Hold = true
	fresh := w.worker("a")
	fresh.instance = &instance
	fresh.joins = 20
	w.Step(fresh.joinEvent())
	late := old.joinEvent()
	w.Step(late)
	w.Hold = false
	for len(w.Pending) > 0 {
		next := w.Pending[0]
		w.Pending = w.Pending[1:]
		w.Land(next)
	}
	assert.Equal(t, image.FencedInstanceID, w.replies[late.Req].(event.JoinResult).Code, "else it would come back and fence the new one")
}

func TestJoinThatWasTakenForFailedIsNotTakenInTwice(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 2)
	a, p, q := w.worker("a"), w.plainClient("p", "range"), w.plainClient("q", "range")
	a.rejoin()
	p.rejoin()
	j := q.joinEvent()
	j.Version = 4
	q.id = q.send(j).MemberID // issued
	w.Hold = true
	w.Step(q.joinEvent())
	in := w.Pending[0]
	w.Pending = nil
	w.Step(event.ProposalFailed{Token: in.Token, Err: image.CoordinatorNotAvailable})
	w.Apply(in.Record)
	w.Step(event.Leave{Req: w.Request("leave"), Version: 3, Group: "g", Members: []event.LeaveMember{{MemberID: a.id}}})
	w.Step(q.joinEvent()) // waits for the record
	w.Hold = false
	for len(w.Pending) > 0 {
		next := w.Pending[0]
		w.Pending = w.Pending[1:]
		w.Land(next)
	}
	require.NoError(t, w.Leader.Check())
	require.Len(t, w.Leader.Volatile("g").Kind.(*classic.Group).Members, 2)
}

func TestHeartbeatAfterALeaveThatWasTakenForFailed(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a, b := w.worker("a"), w.worker("b")
	a.rejoin()
	b.rejoin()
	leader := awake(w.Leader).Leader
	w.Hold = true
	w.Step(event.Leave{Req: w.Request("leave"), Version: 3, Group: "g", Members: []event.LeaveMember{{MemberID: b.id}}})
	gone := w.Pending[0]
	w.Pending = nil
	w.Step(event.ProposalFailed{Token: gone.Token, Err: image.CoordinatorNotAvailable})
	w.Apply(gone.Record)
	w.Hold = false
	h := event.Heartbeat{Req: w.Request("heartbeat"), Group: "g", MemberID: b.id, Generation: b.generation}
	w.Step(h)
	assert.Equal(t, image.UnknownMemberID, w.replies[h.Req].(event.HeartbeatResult).Code)
	a.leave()
	w.pass(2 * time.Minute)
	assert.Equal(t, 1, leader.Timers.Len(), "nothing but the sweep")
}

func TestJoinsOfAMemberWhoseRemovalWasTakenForFailed(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a := w.worker("a")
	a.rejoin()
	w.Hold = true
	w.pass(a.session)
	gone := w.Pending[0]
	w.Pending = nil
	w.Step(event.ProposalFailed{Token: gone.Token, Err: image.CoordinatorNotAvailable})
	first, second := a.joinEvent(), a.joinEvent()
	w.Step(first)
	w.Step(second) // waits for the record of the first
	w.Apply(gone.Record)
	w.Hold = false
	for len(w.Pending) > 0 {
		next := w.Pending[0]
		w.Pending = w.Pending[1:]
		w.Land(next)
	}
	for _, j := range []event.Join{first, second} {
		r, ok := w.replies[j.Req].(event.JoinResult)
		require.True(t, ok)
		assert.NotEqual(t, image.None, r.Code)
	}
}

func TestReplacementGetsNewLeasesOfWhatNobodyPlans(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	instance := "i"
	a := w.worker("a")
	a.instance = &instance
	a.rejoin()
	w.topic("t", 2, 1)                                         // created anew
	w.do(event.TopicGone{Name: "t", ID: image.TopicID{15: 2}}) // and deleted again; of the first nobody has heard that it is gone
	again := w.worker("a")
	again.instance, again.joins = &instance, 7
	again.rejoin()
	for _, topic := range again.has.Topics {
		for _, p := range topic.Partitions {
			for _, r := range p.Ranges {
				assert.LessOrEqual(t, r.Lease, again.has.Epoch, "no lease is newer than the epoch")
				assert.Greater(t, r.Lease, a.applied, "the old process has the old one")
			}
		}
	}
}
