package txn_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const roundTrip = 2 * time.Second

// endSlowly ends the open transaction at a broker that takes a roundTrip for each request, and returns the round trips that the
// producer has waited for, to the nearest whole one.
func (r *rig) endSlowly(e ending) int {
	r.Helper()
	r.kafka.change(func() { r.kafka.slow = roundTrip })
	waited := took(func() {
		require.True(r, r.nodes[1].gate.EndTxn(r.Context(), txnID, e.commit, 0, func() bool {
			time.Sleep(roundTrip)
			r.kafka.finish(e)
			return true
		}))
	})
	return int(waited.Round(roundTrip) / roundTrip)
}

func TestEndTxnWithNothingStagedTakesOneRoundTrip(t *testing.T) {
	for name, before := range map[string]func(r *rig){
		"its group is on Kafka":           func(*rig) {},
		"its group has returned to Kafka": func(r *rig) { r.stage(10); r.end(ending{commit: true}) },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(r *rig, k *fakeKafka) {
				before(r)
				for _, commit := range []bool{true, false} {
					k.begin()
					require.Equal(r, 1, r.endSlowly(ending{commit: commit}))
				}
			})
		})
	}
}

func TestEndTxnWithoutAGroupTakesOneRoundTripAndNoLeader(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		r.setCut(true)
		k.begin()
		k.change(func() { k.status.Partitions = nil })
		require.Equal(r, 1, r.endSlowly(ending{commit: true}))
	})
}

func TestEndTxnWithStagedOffsetsTakesTwoRoundTrips(t *testing.T) {
	for _, lagging := range []bool{false, true} {
		run(t, func(r *rig, _ *fakeKafka) {
			if lagging {
				r.lag()
			}
			r.stage(10)
			require.Equal(r, 2, r.endSlowly(ending{commit: true}))
			r.showsAtOnce(10)
		})
	}
}

// The gate's DescribeTransactions is slower than EndTxn, and finds a transaction whose partitions Kafka has forgotten.
func TestOffsetIsVisibleAlthoughEndTxnOvertakesTheGate(t *testing.T) {
	for _, known := range []bool{false, true} {
		run(t, func(r *rig, k *fakeKafka) {
			if known {
				r.stage(10)
				r.end(ending{commit: true})
			}
			r.lag()
			r.stage(20)
			k.change(func() { k.slow = roundTrip })
			r.end(ending{commit: true})
			r.showsAtOnce(20)
		})
	}
}

// The producer does not wait for the leader to see the end of its transaction, and the leader sees it all the same.
func TestR15LeaderRemembersAnEndThatArrivesLate(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		k.begin()
		k.depose()
		r.endSlowly(ending{commit: true})
		pass(roundTrip)
		k.change(func() { k.slow, k.unreachable = 0, true })
		k.begin()
		require.NotZero(r, r.leader.send(commitOf(4, 0, 10)).code(), "offsets are not staged in the name of an old transaction")
	})
}
