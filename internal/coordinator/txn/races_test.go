package txn_test

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// The races have the numbers of ADR 23. Here a transaction mostly ends without a gate, by k.finish; gate_test.go has the gates.

// twoPolls is long enough for the first poll, and so for the reader to start.
const twoPolls = 2 * time.Second

func TestR2TransactionEndsBeforeTheRecordIsApplied(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Minute, time.Hour} {
		run(t, func(r *rig, k *fakeKafka) {
			r.stage(10)
			r.end(ending{commit: true})
			r.shows(10)
			k.begin()
			r.change(func() { r.hold = true })
			r.leader.send(commitOf(4, 0, 20))
			synctest.Wait()
			k.finish(ending{raiseEpoch: true})
			pass(delay)
			r.change(func() { r.hold = false; r.held() })
			pass(twoPolls)
			r.shows(10)
			require.Equal(r, 1, int(r.metric("transaction_verdicts_total", "aborted")))
		})
	}
}

func TestR2StalledCopyOfACommitTakesNothingBack(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		k.change(func() {
			k.afterCheck = func() {
				r.end(ending{commit: true})
				r.stage(20)
				r.end(ending{commit: true})
				r.shows(20)
			}
		})
		r.answers(120, commitOf(4, 0, 10))
		r.shows(20)
	})
}

func TestR3CommitAfterTheEndOfItsTransaction(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		r.end(ending{commit: true})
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
		run(t, func(r *rig, _ *fakeKafka) {
			r.answers(0, commitOf(version, 0, 10))
			r.end(ending{commit: true, raiseEpoch: true})
			r.answers(0, commitOf(version, 1, 20))
			r.answers(47, commitOf(version, 0, 15))
			r.shows(unstable)
			r.end(ending{commit: true, raiseEpoch: true})
			r.shows(20)
		})
	}
}

func TestR9DeposedLeaderStillReads(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		pass(twoPolls)
		r.change(func() { r.hold = true })
		k.finish(ending{commit: true})
		r.shows(unstable)
		r.change(func() { r.hold = false })
		r.elect(1)
		pass(twoPolls)
		r.shows(10)
		r.stage(20)
		pass(twoPolls)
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
			run(t, func(r *rig, k *fakeKafka) {
				k.begin()
				r.answers(0, commitOf(version, 0, 10))
				k.finish(ending{commit: commit, skip: true, raiseEpoch: version >= 5})
				r.shows(unstable)
				pass(twoPolls)
				r.shows(want)
				require.Zero(r, r.dropped())
			})
		}
	}
}

func TestT3aNextMarkerIsNotTheSkippedOne(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		k.finish(ending{skip: true})
		k.begin()
		other := commitOf(4, 0, 20)
		other.Group = "other"
		r.answers(0, other)
		k.finish(ending{commit: true})
		pass(twoPolls)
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
			run(t, func(r *rig, k *fakeKafka) {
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

func TestR12LogIsCutBelowTheReader(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		pass(twoPolls)
		k.change(func() { k.end = 0 })
		k.finish(ending{commit: true})
		pass(twoPolls)
		r.shows(10)
		r.stage(20)
		pass(twoPolls)
		k.finish(ending{commit: true})
		r.shows(20)
	})
}

func TestVerdictIsRepeatedAfterAFailedProposal(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		pass(twoPolls)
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
	run(t, func(r *rig, k *fakeKafka) {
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
	run(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		k.finish(ending{skip: true, raiseEpoch: true})
		k.begin()
		k.finish(ending{commit: true})
		pass(10 * time.Second)
		r.shows(none)
	})
}

func TestR8NextLeaderAsksKafka(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		r.leader.loop.Close()
		k.finish(ending{commit: true})
		r.elect(1)
		pass(twoPolls)
		r.shows(10)
	})
}

// The next transaction overwrites the outcome before the next timed poll. This is the one case that needs the reader.
func TestMarkerTriggersAPollBeforeTheNextTransaction(t *testing.T) {
	for skip, want := range map[bool]int64{false: 10, true: none} {
		run(t, func(r *rig, k *fakeKafka) {
			r.stage(10)
			pass(twoPolls)
			k.finish(ending{commit: true, skip: skip})
			pass(100 * time.Millisecond)
			k.begin()
			pass(twoPolls)
			r.shows(want)
		})
	}
}

// Up to v0.5.0, a leader stages offsets with a floor until it knows that every daemon has a gate.
func TestOffsetsWithAFloorAreDecidedByTheCoordinator(t *testing.T) {
	for _, version2 := range []bool{false, true} {
		for commit, want := range map[bool]int64{true: 10, false: none} {
			run(t, func(r *rig, k *fakeKafka) {
				k.begin()
				old := image.Txn{TransactionalID: txnID, ProducerID: producerID, EpochGrows: version2, Floor: k.end}
				if !version2 {
					old.Start = k.status.Start
				}
				r.stageUnder(old, 10)
				r.shows(unstable)
				r.end(ending{commit: commit, raiseEpoch: version2})
				r.showsAtOnce(want)
				require.Zero(r, r.dropped())
			})
		}
	}
}
