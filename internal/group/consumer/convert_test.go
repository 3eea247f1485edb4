package consumer_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// mixed returns a classic member that holds all of t in generation 1, and the member that has converted its group.
func (w *world) mixed() (*classic, *grouptest.Consumer) {
	c, a := w.classic("range").lead(), w.consumer("a")
	a.Join("e=2 none")
	return c, a
}

func migration(policy kind.MigrationPolicy) func(*group.Config) {
	return func(c *group.Config) { c.Consumer.Migration = policy }
}

func TestAnEmptyGroupChangesItsKindUnderAnyPolicyAndKeepsItsOffsets(t *testing.T) {
	w := newWorld(t, migration(kind.MigrateNever))
	a := w.consumer("a")
	require.Equal(t, image.None, w.consumer("").Commit(-1, 0))
	a.Join("e=2 t[0 1 2 3]")
	a.Beat("e=-1", leave)
	w.classic("range").lead()
	require.Equal(t, 1, w.Leader.Stats().Offsets)
}

func TestACooperativeMemberGivesUpPartitionsInTwoRounds(t *testing.T) {
	w := newWorld(t)
	c, a := w.mixed()
	c.beat(image.RebalanceInProgress)
	c.join("generation 1", 0, 1, 2, 3)
	c.sync("[{t [0 1]}]")
	a.Beat("e=2")
	c.beat(image.RebalanceInProgress)
	c.join("generation 2", 0, 1)
	c.sync("[{t [0 1]}]")
	c.beat(image.None)
	a.Beat("e=2 t[2 3]")
	w.is("Stable 2/2")
}

func TestAnEagerMemberNeedsOneRound(t *testing.T) {
	w := newWorld(t)
	c, a := w.mixed()
	c.sync("REBALANCE_IN_PROGRESS")
	c.join("generation 2")
	c.sync("[{t [0 1]}]")
	a.Beat("e=2 t[2 3]")
	require.Equal(t, image.None, w.consumer(c.id).Commit(1, 0))
	require.Equal(t, image.IllegalGeneration, w.consumer(c.id).Commit(1, 2))
}

func TestAClassicMemberHasItsRebalanceTimeoutToJoinAndToSync(t *testing.T) {
	for _, joins := range []bool{false, true} {
		w := newWorld(t)
		c, a := w.mixed()
		c.beat(image.RebalanceInProgress)
		if joins {
			c.join("generation 2")
		}
		w.Advance(30 * time.Second)
		c.beat(image.UnknownMemberID)
		a.Beat("e=3 t[0 1 2 3]")
	}
}

func TestAClassicMemberNeedsAProtocolThatTheOthersKnow(t *testing.T) {
	w := newWorld(t)
	w.mixed()
	w.classic("sticky").join("INCONSISTENT_GROUP_PROTOCOL")
	c := w.classic("sticky", "range")
	c.join("generation 3")
	c.sync("[]")
	c.protocol = new("range")
	c.sync("INCONSISTENT_GROUP_PROTOCOL")
}

func TestAnUpgradeTellsDelayedJoinsToJoinAgain(t *testing.T) {
	w := newWorld(t)
	w.classic("range").lead()
	second := w.classic("range")
	delayed := second.sendJoin()
	w.consumer("a").Send(full())
	second.hear(delayed, "REBALANCE_IN_PROGRESS")
}

func TestAnUpgradeIsRefused(t *testing.T) {
	plain := assignmentOf(0)
	for why, tc := range map[string]struct {
		policy     kind.MigrationPolicy
		assignment []byte
	}{
		"online upgrade is disabled":  {kind.MigrateDowngrade, plain},
		"unsupported custom assignor": {kind.MigrateBoth, append(assignmentOf(0)[:len(plain)-4], 0, 0, 0, 1, 'x')},
	} {
		w := newWorld(t, migration(tc.policy))
		c := w.classic("range")
		c.join("generation 1")
		c.sync("[{t [0]}]", image.Assignment{MemberID: c.id, Bytes: tc.assignment})
		r := w.replies[w.consumer("a").Send(full())].(*event.ConsumerHeartbeatResult)
		require.Equal(t, image.GroupIDNotFound, r.Code)
		require.Contains(t, r.Message, why)
		w.is("classic Stable 1")
	}
}

func TestAStaticMemberChangesItsProtocolWithoutARebalance(t *testing.T) {
	w := newWorld(t)
	first, last := w.classic("range"), w.classic("range")
	first.instance, last.instance = new("i"), new("i")
	first.lead()
	w.static("a").Join("e=1 t[0 1 2 3]")
	w.is("Stable 1/1")
	first.beat(image.FencedInstanceID)
	last.join("generation 1")
	last.sync("[{t [0 1 2 3]}]")
	w.is("classic Stable 1")
}

func TestAClassicSuccessorInheritsNoRegex(t *testing.T) {
	w := newWorld(t, migration(kind.MigrateUpgrade))
	w.topic("u", 2, 1)
	w.static("a").Join("e=2 t[0 1 2 3] u[0]", regex("u", "u"))
	c := w.classic("range")
	c.instance = new("i")
	c.join("generation 3")
	c.sync("[{t [0 1 2 3]}]")
}

func TestTheGroupIsClassicAgainWhenItsLastConsumerProtocolMemberGoes(t *testing.T) {
	for name, goes := range map[string]func(*world){
		"leaves":  func(w *world) { w.consumer("a").Beat("e=-1", leave) },
		"expires": func(w *world) { w.Advance(25 * time.Second) },
		"is removed": func(w *world) {
			w.Step(event.Leave{Req: w.Request("leave"), Group: "g", Members: []event.LeaveMember{{MemberID: "a"}}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			c, _ := w.mixed()
			w.Advance(20 * time.Second)
			c.join("generation 2")
			c.sync("[{t [0 1]}]")
			goes(w)
			w.is("classic PreparingRebalance 2")
			w.restart()
			c.beat(image.RebalanceInProgress)
			c.join("generation 3")
		})
	}
}

func TestClassicMembersAloneRebalanceInAGroupThatMayNotBeDowngraded(t *testing.T) {
	w := newWorld(t, migration(kind.MigrateUpgrade))
	c, a := w.mixed()
	a.Beat("e=-1", leave)
	c.beat(image.RebalanceInProgress)
	c.join("generation 3")
	c.sync("[{t [0 1 2 3]}]")
	w.is("Stable 3/3")
}

// INCONSISTENT_GROUP_PROTOCOL would end the client.
func TestAConversionBetweenJoinAndSyncMayChangeTheProtocol(t *testing.T) {
	w := newWorld(t)
	first, a := w.mixed()
	c := w.classic("sticky", "range")
	c.join("generation 3")
	a.Beat("e=-1", leave)
	c.sync("REBALANCE_IN_PROGRESS")

	first.sendJoin()
	c.join("generation 4")
	a.Send(epoch(0), full())
	c.sync("REBALANCE_IN_PROGRESS")
}

func TestAnUpgradeWhoseMemberNeverCameIsUndone(t *testing.T) {
	w := newWorld(t)
	c := w.classic("range").lead()
	w.Hold = true
	w.consumer("a").Send(full())
	w.Failover(true)
	w.Release()
	w.is("Stable 1/1")
	c.beat(image.None)
	w.is("classic PreparingRebalance 1")
}
