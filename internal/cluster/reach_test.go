package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
)

func period(from, to float64) nodes.Period {
	return nodes.Period{From: time.Duration(from * float64(time.Second)), To: time.Duration(to * float64(time.Second))}
}

func report(id uint64, answered map[int32]nodes.Period) nodes.Report {
	return nodes.Report{Node: node(id), Answered: answered}
}

// placed is an image in which broker 0 is on a node, and broker 1 on node 3.
func placed(holder *nodes.Node) *nodes.Image {
	im := (&nodes.Image{}).With(node(1)).With(node(2)).With(node(3)).With(*holder)
	im.Placement = []nodes.BrokerNode{{Broker: 0, Node: holder.ID}, {Broker: 1, Node: 3}}
	return im
}

func TestOnlyABrokerThatAnswersAnotherNodeIsLost(t *testing.T) {
	self := node(1)
	for _, c := range []struct {
		name     string
		silence  nodes.Period
		answered map[int32]nodes.Period
		lost     bool
	}{
		{"a cut", period(4.5, 0), map[int32]nodes.Period{0: period(600, 0.4)}, true},
		{"a short cut", period(2.5, 0), map[int32]nodes.Period{0: period(600, 0.4)}, false},
		{"down for all", period(600, 0), nil, false},
		{"the other's last probe still waits", period(4.5, 0), map[int32]nodes.Period{0: period(600, 3.5)}, false},
		{"back for all, and this node's probe began before", period(600, 0), map[int32]nodes.Period{0: period(2, 0)}, false},
		{"slow for all, and the other has had a late answer", period(60, 0), map[int32]nodes.Period{0: period(1, 0)}, false},
		{"another broker answers", period(60, 0), map[int32]nodes.Period{1: period(600, 0)}, false},
	} {
		r := Reach{Self: 1}
		v := r.Decide(placed(&self), &Probes{
			Brokers: []int32{0}, Silent: map[int32]nodes.Period{0: c.silence}, Others: []nodes.Report{report(2, c.answered), report(3, nil)},
		}, time.Now())
		want := Verdict{}
		if c.lost {
			want = Verdict{Lost: []int32{0}, Withheld: []int32{0}, Elsewhere: []int32{0}, Unready: true, Successors: []uint64{2}}
		}
		require.Equal(t, want, v, c.name)
	}
}

func TestTheCourseOfACut(t *testing.T) {
	other, now := node(2), time.Now()
	im, r := placed(&other), Reach{Self: 1, ReturnDelay: returnDelay}
	all := map[int32]nodes.Period{0: period(600, 0), 1: period(600, 0)}
	cutToo := report(2, all)
	cutToo.Settings = nodes.Unreachable([]int32{2}, []int32{0, 1, 2})
	s := &Probes{Brokers: []int32{0, 1}, Silent: map[int32]nodes.Period{0: period(5, 0)}, Others: []nodes.Report{cutToo, report(3, all)}}
	v := r.Decide(im, s, now)
	require.False(t, v.Unready, "one broker answers")
	require.Equal(t, []uint64{3}, v.Successors, "leadership must not go back and forth between two nodes that are cut off")

	s.Silent[1] = period(5, 0)
	require.True(t, r.Decide(im, s, now).Unready)
	s.Others = nil
	require.True(t, r.Decide(im, s, now.Add(time.Second)).Unready, "a report may be late")

	now = now.Add(witnessValid)
	require.Equal(t, Verdict{Lost: []int32{0, 1}, Withheld: []int32{0, 1}}, r.Decide(im, s, now), "Kafka is down for all: ready, and nothing moves")

	s.Silent, s.Failed = nil, map[int32]time.Time{0: now, 1: now}
	require.Equal(t, Verdict{Withheld: []int32{0, 1}}, r.Decide(im, s, now.Add(returnDelay-1)))
	other.Settings = nodes.Unreachable([]int32{0}, s.Brokers)
	require.Equal(t, Verdict{Withheld: []int32{1}}, r.Decide(placed(&other), s, now.Add(returnDelay-1)), "no other node took broker 0")
	require.Equal(t, Verdict{}, r.Decide(im, s, now.Add(returnDelay)))
}

func TestAnIsolatedNodeNeedsNoWitness(t *testing.T) {
	self, r := node(1), Reach{Self: 1}
	s := &Probes{Brokers: []int32{0, 1}, Silent: map[int32]nodes.Period{0: period(5, 0), 1: period(1, 0)}, Isolated: true}
	require.Equal(t, Verdict{Lost: []int32{0}}, r.Decide(placed(&self), s, time.Now()))
	s.Isolated = false
	require.Equal(t, Verdict{}, r.Decide(placed(&self), s, time.Now()))
}
