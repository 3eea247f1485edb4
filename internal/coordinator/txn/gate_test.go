package txn_test

import (
	"io"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/coordinator/txn"
)

// Offsets are staged at the first node, which leads. EndTxn and InitProducerId pass the second.

// lag keeps the second node from learning what is staged.
func (r *rig) lag() { r.change(func() { r.lagging = r.nodes[1] }) }

func (r *rig) setCut(cut bool) { r.change(func() { r.cut = cut }) }

// took returns the simulated time that f takes.
func took(f func()) time.Duration {
	start := time.Now()
	f()
	return time.Since(start)
}

func TestOffsetIsVisibleWhenTheCommitReturns(t *testing.T) {
	for _, version := range []int16{4, 5} {
		for _, lagging := range []bool{false, true} {
			run(t, func(r *rig, k *fakeKafka) {
				if lagging {
					r.lag()
				}
				k.change(func() { k.leaderless = io.EOF }) // no marker plays a part
				for i, c := range []struct {
					commit bool
					want   int64
				}{{true, 10}, {false, 10}, {true, 12}} {
					k.begin()
					r.answers(0, commitOf(version, k.status.ProducerEpoch, int64(10+i)))
					r.end(ending{commit: c.commit, raiseEpoch: version >= 5})
					r.showsAtOnce(c.want)
				}
				require.Zero(r, k.ends)
			})
		}
	}
}

// The deposed broker answers both End and Read, as it does until the daemon's metadata is refreshed.
func TestR14ReaderIsBehindToo(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		k.change(func() { k.delayed = true })
		r.stage(10)
		r.end(ending{commit: true})
		k.change(func() { k.staleBy = 1 })
		r.stage(20)
		r.end(ending{})
		k.change(func() { k.delayed, k.staleBy = false, 0 })
		pass(10 * time.Second)
		r.shows(10)
	})
}

func TestR14OldMarkerDecidesNothing(t *testing.T) {
	for _, commit := range []bool{false, true} {
		run(t, func(r *rig, k *fakeKafka) {
			k.change(func() { k.delayed = true })
			r.stage(10)
			r.end(ending{commit: commit})
			k.change(func() { k.staleBy = 1 })
			r.stage(20)
			pass(3 * time.Second) // the reader starts below the marker
			asked := k.asked
			k.change(func() { k.delayed = false })
			r.shows(unstable)
			require.Equal(r, asked+1, k.asked, "the marker prompts one question")
			r.end(ending{commit: true})
			r.showsAtOnce(20)
		})
	}
}

func TestR15DeposedCoordinatorIsPassedOver(t *testing.T) {
	for name, deposeAt := range map[string]int{"between transactions": 0, "in a transaction": 1} {
		t.Run(name, func(t *testing.T) {
			run(t, func(r *rig, k *fakeKafka) {
				r.stage(10)
				if deposeAt == 1 {
					k.depose()
				}
				r.end(ending{commit: true})
				if deposeAt == 0 {
					k.depose()
				}
				k.change(func() { k.misled = true })
				r.stage(20)
				k.change(func() { k.unreachable = true })
				pass(20 * time.Second)
				r.shows(unstable)
				k.change(func() { k.unreachable = false })
				r.end(ending{commit: true})
				r.showsAtOnce(20)

				k.change(func() { k.unreachable = true })
				k.begin()
				require.NotZero(r, r.leader.send(commitOf(4, 0, 30)).code(), "offsets are not staged in the name of an old transaction")
			})
		})
	}
}

// A new leader hears only deposed coordinators: first one from before the last commit, then one from after it.
func TestR15WrongNameCommitsNothing(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		k.depose()
		r.end(ending{commit: true})
		second := k.status
		second.Broker = 2
		r.leader.loop.Resign(2)
		r.elect(1)
		k.change(func() { k.unreachable = true })
		r.stage(20)
		k.change(func() { k.deposed = &second })
		pass(time.Minute)
		r.shows(unstable)
		k.change(func() { k.unreachable = false })
		r.end(ending{})
		r.showsAtOnce(10)
	})
}

// A late copy of the last commit reaches a deposed coordinator, which repeats its answer.
func TestR13AnswerToEndTxnIsNoVerdict(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		r.end(ending{commit: true})
		k.depose()
		r.stage(20)
		require.False(r, r.repeatEndTxn(r.nodes[1], 1))
		r.shows(unstable)
		r.end(ending{})
		r.showsAtOnce(10)
	})
}

// The commit is verified, its transaction aborts, and only then its record is applied. The next transaction has no offsets.
func TestR2LateOffsetsDoNotCountWithTheNextTransaction(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		k.begin()
		r.change(func() { r.hold = true })
		r.leader.send(commitOf(4, 0, 10))
		synctest.Wait()
		r.end(ending{})
		k.begin()
		r.change(func() { r.hold = false; r.held() })
		r.end(ending{commit: true})
		r.showsAtOnce(none)
	})
}

func TestR16ProducerWaitsForTheVerdict(t *testing.T) {
	for _, lagging := range []bool{false, true} {
		run(t, func(r *rig, k *fakeKafka) {
			r.stage(10)
			r.end(ending{commit: true})
			if lagging {
				r.lag()
			}
			r.stage(20)
			r.setCut(true)
			r.change(func() { r.refuse = io.ErrShortWrite })
			require.Equal(r, relayTimeout, took(func() { require.False(r, r.endTxn(ending{commit: true})) }))
			require.False(r, r.repeatEndTxn(r.nodes[1], 0))
			require.False(r, r.initProducer())
			require.Equal(r, "CompleteCommit", k.status.State)

			r.setCut(false)
			require.False(r, r.repeatEndTxn(r.nodes[1], 0), "the leader cannot write")
			r.change(func() { r.refuse = nil })
			require.True(r, r.repeatEndTxn(r.nodes[1], 0))
			r.showsAtOnce(20)
		})
	}
}

// Kafka has committed, and the gateway has died before it told the leader.
func TestR16OutcomeOutlivesTheGateway(t *testing.T) {
	for name, then := range map[string]func(r *rig){
		"the producer repeats EndTxn": func(r *rig) { require.True(r, r.repeatEndTxn(r.nodes[1], 0)) },
		"a new producer takes the id": func(r *rig) { require.True(r, r.initProducer()) },
		"the producer has died":       func(*rig) { pass(3 * time.Second) },
		"the leader has died too": func(r *rig) {
			r.leader.loop.Close()
			r.elect(1)
			require.True(r, r.initProducer())
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(r *rig, k *fakeKafka) {
				r.stage(10)
				k.finish(ending{commit: true, skip: true})
				then(r)
				r.showsAtOnce(10)
			})
		})
	}
}

// The follower has never heard of the transactional id, and an election is under way.
func TestR16FirstTransactionOfAnIDSurvivesAnElection(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		r.lag()
		r.stage(10)
		k.finish(ending{commit: true, skip: true})
		r.change(func() { r.leader = r.nodes[1] }) // which does not lead
		time.AfterFunc(500*time.Millisecond, func() { r.change(func() { r.leader = r.nodes[0] }) })
		require.True(r, r.initProducer())
		r.showsAtOnce(10)
	})
}

func TestR17NewProducerWaitsForTheCommitUnderWay(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		initialized := make(chan bool)
		go func() {
			initialized <- r.nodes[1].gate.InitProducerID(r.Context(), txnID, 0, func() {
				<-time.After(100 * time.Millisecond) // on its way to Kafka
				k.change(func() { k.status.State = "CompleteAbort"; k.status.ProducerEpoch++ })
			})
		}()
		pass(10 * time.Millisecond)
		r.nodes[1].gate.EndTxn(r.Context(), txnID, true, 0, func() bool {
			require.Equal(r, "CompleteAbort", k.status.State, "the old producer's commit has not overtaken it")
			return false
		})
		require.True(r, <-initialized)
		require.True(r, r.initProducer())
		r.showsAtOnce(none)
		require.Zero(r, r.dropped())
	})
}

func TestR9DeposedLeaderDoesNotSayThatNothingIsStaged(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		r.change(func() { r.lagging = r.nodes[0] })
		r.elect(1)
		r.stage(10)
		k.finish(ending{commit: true})
		to := make(reply, 1)
		r.nodes[0].loop.Serve(coordinator.Call{Msg: &kmsg.EndTxnRequest{TransactionalID: txnID}, Broker: -1, To: to})
		require.Equal(r, int16(15), (<-to).(*kmsg.EndTxnResponse).ErrorCode)
	})
}

func TestProducerWithNothingStagedDoesNotWaitForRaft(t *testing.T) {
	for name, before := range map[string]func(r *rig){
		"it has never staged": func(*rig) {},
		"it has staged":       func(r *rig) { r.stage(10); r.end(ending{commit: true}) },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(r *rig, k *fakeKafka) {
				before(r)
				r.setCut(true)
				require.Zero(r, took(func() {
					require.True(r, r.initProducer())
					for _, commit := range []bool{false, true} {
						k.begin()
						k.change(func() { k.status.Partitions = nil })
						r.end(ending{commit: commit})
					}
					require.True(r, r.repeatEndTxn(r.nodes[1], 0))
					require.True(r, r.initProducer())
				}))
			})
		})
	}
}

func TestGateWithoutTheRightToAskPassesRequestsOn(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		r.setCut(true)
		k.change(func() { k.away = txn.MissingACL("DESCRIBE") })
		require.Zero(r, took(func() {
			for range 3 {
				k.begin()
				r.end(ending{commit: true})
			}
		}))
		require.Equal(r, 1, k.asked)
	})
}

func TestCommitAtTheLastEpochOfAProducerID(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		k.change(func() { k.status.ProducerEpoch = math.MaxInt16 - 1 })
		r.answers(0, commitOf(5, math.MaxInt16-1, 10))
		require.True(r, r.nodes[1].gate.EndTxn(r.Context(), txnID, true, 0, func() bool {
			k.change(func() { k.status.State, k.status.ProducerID, k.status.ProducerEpoch = "CompleteCommit", 3, 0 })
			return true
		}))
		r.showsAtOnce(10)
	})
}

func TestCoordinatorsClockStepsBack(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		r.end(ending{commit: true})
		k.change(func() { k.clock -= 500 })
		r.stage(20)
		r.end(ending{commit: true})
		r.showsAtOnce(20)
	})
}

// Kafka's start times have milliseconds, and nothing else tells the transactions of an epoch apart.
func TestNextTransactionBeginsInAnotherMillisecond(t *testing.T) {
	run(t, func(r *rig, _ *fakeKafka) {
		require.Equal(r, time.Millisecond, took(func() { r.stage(10); r.end(ending{commit: true}) }))
	})
}
