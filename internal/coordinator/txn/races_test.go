package txn_test

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

// The races have the numbers of ADR 23. In this file no request passes a gate; gate_test.go has those that do.

func TestR2MarkerIsReadBeforeTheRecordIsApplied(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Minute, time.Hour} { // remembered; pruned; the reader has stopped
		runMixed(t, func(r *rig, k *fakeKafka) {
			r.stage(10)
			k.finish(ending{commit: true})
			r.shows(10)
			k.begin()
			r.change(func() { r.hold = true })
			r.leader.send(commitOf(4, 0, 20))
			synctest.Wait()
			k.finish(ending{raiseEpoch: true})
			pass(delay)
			r.change(func() { r.hold = false; r.held() })
			r.shows(10)
			require.Equal(r, 1, int(r.metric("transaction_verdicts_total", "aborted")))
		})
	}
}

func TestR2StalledCopyOfACommitTakesNothingBack(t *testing.T) {
	runMixed(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		k.change(func() {
			k.afterCheck = func() {
				k.finish(ending{commit: true})
				r.stage(20)
				k.finish(ending{commit: true})
				r.shows(20)
			}
		})
		r.answers(120, commitOf(4, 0, 10))
		r.shows(20)
	})
}

func TestR3CommitAfterTheEndOfItsTransaction(t *testing.T) {
	runMixed(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		k.finish(ending{commit: true})
		r.answers(48, commitOf(3, 0, 20))
		r.answers(120, commitOf(4, 0, 20))
		k.begin()
		k.finish(ending{raiseEpoch: true})
		r.answers(47, commitOf(4, 0, 20))
		r.shows(10)
	})
}

func TestR4LateCommitInTheNextTransactionOfVersion2(t *testing.T) {
	for _, version := range []int16{5, 6} {
		runMixed(t, func(r *rig, k *fakeKafka) {
			r.answers(0, commitOf(version, 0, 10))
			k.change(func() { k.delayed = true })
			k.finish(ending{commit: true, raiseEpoch: true})
			k.change(func() { k.staleBy = 1 }) // the floor is taken before the transaction opens, so it may lie below the last marker
			r.answers(0, commitOf(version, 1, 20))
			r.answers(47, commitOf(version, 0, 15))
			k.change(func() { k.delayed = false })
			r.shows(unstable)
			k.finish(ending{commit: true, raiseEpoch: true})
			r.shows(20)
		})
	}
}

func TestR8NextLeaderReadsFromTheLowestFloor(t *testing.T) {
	runMixed(t, func(r *rig, k *fakeKafka) {
		k.change(func() { k.delayed = true })
		r.stage(10)
		k.finish(ending{commit: true})
		r.stage(20)
		r.leader.loop.Close()
		k.finish(ending{})
		k.change(func() { k.delayed = false })
		r.elect(1)
		r.shows(10)
	})
}

func TestR9DeposedLeaderStillReads(t *testing.T) {
	runMixed(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		r.change(func() { r.hold = true })
		k.finish(ending{commit: true})
		r.shows(unstable)
		r.change(func() { r.hold = false })
		r.elect(1)
		r.shows(10)
		r.stage(20)
		r.change(r.held) // the old leader's verdict arrives during the next transaction
		r.shows(unstable)
		k.finish(ending{})
		r.shows(10)
		require.Equal(r, 2, k.readers())
		r.nodes[0].loop.Resign(2)
		synctest.Wait()
		require.Equal(r, 1, k.readers())
	})
}

func TestT3aSkippedMarkerIsReplacedByTheCoordinatorsAnswer(t *testing.T) {
	for _, version := range []int16{4, 5} {
		for commit, want := range map[bool]int64{true: 10, false: none} {
			runBoth(t, func(r *rig, k *fakeKafka) {
				k.begin()
				r.answers(0, commitOf(version, 0, 10))
				k.finish(ending{commit: commit, skip: true, raiseEpoch: version >= 5})
				r.shows(unstable)
				pass(10 * time.Second)
				r.shows(want)
				require.Zero(r, r.dropped())
			})
		}
	}
}

func TestT3aNextMarkerIsNotTheSkippedOne(t *testing.T) {
	runMixed(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		k.finish(ending{skip: true})
		k.begin()
		other := commitOf(4, 0, 20)
		other.Group = "other"
		r.answers(0, other)
		k.finish(ending{commit: true})
		r.shows(none)
		require.Equal(r, 1, r.dropped())
	})
}

func TestR11OutcomeThatCannotBeKnownDropsTheOffsets(t *testing.T) {
	for name, then := range map[string]func(k *fakeKafka){
		"the next transaction is open":      (*fakeKafka).begin,
		"the next transaction is committed": func(k *fakeKafka) { k.begin(); k.finish(ending{commit: true, skip: true}) },
		"another producer has the id":       func(k *fakeKafka) { k.change(func() { k.status.ProducerID++ }) },
		"the id has expired":                func(k *fakeKafka) { k.change(func() { k.status.State = "Dead" }) },
	} {
		t.Run(name, func(t *testing.T) {
			runBoth(t, func(r *rig, k *fakeKafka) {
				r.stage(10)
				k.finish(ending{commit: true, skip: true})
				then(k)
				pass(time.Minute)
				r.shows(none)
				require.Equal(r, 1, r.dropped())
				require.Contains(r, r.warnings(), txnID)
			})
		})
	}
}

func TestR11DelayedMarkerIsNotTakenForASkippedOne(t *testing.T) {
	runMixed(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		k.change(func() { k.delayed = true })
		k.finish(ending{commit: true})
		k.begin()
		pass(time.Minute)
		r.shows(unstable)
		k.change(func() { k.delayed = false })
		r.shows(10)
		require.Zero(r, r.dropped())
	})
}

func TestR12LogIsCutBelowTheFloor(t *testing.T) {
	runMixed(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		k.change(func() { k.end = 0 })
		k.finish(ending{commit: true})
		pass(10 * time.Second)
		r.shows(10)
		r.stage(20)
		k.finish(ending{commit: true})
		r.shows(20)
	})
}

func TestR12LogThatGrowsBackDecidesNothingOld(t *testing.T) {
	runMixed(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		k.change(func() { k.end = 0 })
		k.finish(ending{})
		r.shows(unstable)
		r.stage(5)
		k.change(func() { k.end = 200 })
		k.finish(ending{commit: true})
		pass(10 * time.Second)
		r.shows(5)
	})
}

func TestR13RepeatedEndTxnDecidesOnce(t *testing.T) {
	runMixed(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		k.change(func() { k.delayed = true })
		k.finish(ending{commit: true, repeat: true})
		r.stage(20)
		k.change(func() { k.delayed = false })
		r.shows(unstable)
		k.finish(ending{repeat: true})
		r.shows(10)
	})
}

func TestR14OldEndOfADeposedBrokerIsNoFloor(t *testing.T) {
	runMixed(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		k.finish(ending{commit: true})
		r.shows(10)
		k.change(func() { k.staleBy = 1 })
		r.stage(20)
		r.shows(unstable)
		k.finish(ending{})
		r.shows(10)
	})
}

func TestVerdictIsRepeatedAfterAFailedProposal(t *testing.T) {
	runMixed(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		r.change(func() { r.refuse = io.ErrShortWrite })
		k.finish(ending{commit: true})
		r.shows(unstable)
		r.change(func() { r.refuse = nil })
		pass(2 * time.Second)
		r.shows(10)
		require.Equal(r, 1, int(r.metric("transaction_verdicts_total", "committed")))
	})
}

// Kafka skips a marker when the partition has no leader, and then its end cannot be had either.
func TestT3aOutcomeIsKeptWhileThePartitionHasNoLeader(t *testing.T) {
	runBoth(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		k.change(func() { k.leaderless = kerr.LeaderNotAvailable })
		k.finish(ending{commit: true, skip: true})
		pass(7 * time.Second)
		k.begin()
		k.change(func() { k.leaderless = nil })
		pass(10 * time.Second)
		r.shows(10)
	})
}

// The transaction times out without a marker. That of the id's next producer has the group and no offsets.
func TestT3aAbortedOffsetsAreNotCommittedByTheNextMarker(t *testing.T) {
	runBoth(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		k.finish(ending{skip: true, raiseEpoch: true})
		k.begin()
		k.finish(ending{commit: true})
		pass(10 * time.Second)
		r.shows(none)
	})
}

// A deposed broker holds back both the floor and the reader, so the first transaction's marker lies above the floor of the second.
func TestR14MarkerDoesNotDecideWhatTheCoordinatorKnows(t *testing.T) {
	runMixed(t, func(r *rig, k *fakeKafka) {
		k.change(func() { k.delayed = true })
		r.stage(10)
		k.finish(ending{commit: true})
		k.change(func() { k.staleBy = 1 })
		r.stage(20)
		k.change(func() { k.delayed, k.staleBy = false, 0 })
		r.shows(unstable)
		k.finish(ending{})
		r.shows(none)
		require.Equal(r, 1, r.dropped())
	})
}

func TestOffsetsWithAFloorAreDecidedAfterTheUpgrade(t *testing.T) {
	runMixed(t, func(r *rig, k *fakeKafka) {
		k.change(func() { k.delayed = true })
		r.stage(10)
		k.finish(ending{commit: true})
		k.begin() // only the marker tells of the commit now
		r.ungated.Store(false)
		r.leader.loop.Close()
		r.elect(1)
		pass(time.Minute)
		r.shows(unstable)
		k.change(func() { k.delayed = false })
		r.shows(10)

		ends := k.ends
		r.answers(0, commitOf(4, 0, 20))
		r.end(ending{commit: true})
		r.showsAtOnce(20)
		require.Equal(r, ends, k.ends, "no floor is taken any more")
	})
}

// A follower may learn later than the leader that its gate is needed.
func TestFloorsOutlastTheLastAnnouncement(t *testing.T) {
	runMixed(t, func(r *rig, k *fakeKafka) {
		pass(time.Minute)
		r.ungated.Store(false)
		k.change(func() { k.delayed = true })
		r.stage(10)
		k.finish(ending{commit: true})
		k.begin()
		k.change(func() { k.delayed = false })
		r.shows(10)
	})
}

func TestT3aVerdictOnTheSuccessorWaitsForTheMarkers(t *testing.T) {
	runMixed(t, func(r *rig, k *fakeKafka) {
		k.change(func() { k.delayed = true })
		r.stage(10)
		k.finish(ending{skip: true})
		k.begin()
		other := commitOf(4, 0, 20)
		other.Group = "other"
		r.answers(0, other)
		k.finish(ending{commit: true})
		pass(10 * time.Second)
		k.change(func() { k.delayed = false })
		r.shows(none)
	})
}
