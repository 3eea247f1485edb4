package readers

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// rig has consumers of one topic that all share a client id and a host.
type rig struct {
	*Tracker
	registry  Registry
	now       time.Time
	silent    bool // another daemon does not respond
	sequences map[string]uint64
	consumers []*consumer
}

type consumer struct {
	*Conn
	level   int8
	offset  int64
	numbers []int32
}

func newRig() *rig {
	r := &rig{now: epoch, sequences: map[string]uint64{}}
	r.Tracker = NewTracker(Config{
		Now:     func() time.Time { return r.now },
		TopicID: func(string) ([16]byte, bool) { return ordersID, true },
		Ask: func(_ context.Context, queries []Query) [][]Report {
			all := [][]Report{r.registry.Report(queries, r.now)}
			if r.silent {
				all = append(all, nil)
			}
			return all
		},
	})
	return r
}

type assignment map[string][]int32

func (r *rig) assign(group string, byMember assignment) {
	r.sequences[group]++
	r.Update(group, Version{Sequence: r.sequences[group]}, func() (members []Member) {
		for id, numbers := range byMember {
			m := Member{ID: id, Client: ClientOf("app", host), Committed: id == "worker", Assigned: map[string][]Assigned{}}
			for _, n := range numbers {
				m.Assigned["orders"] = append(m.Assigned["orders"], Assigned{n, n})
			}
			members = append(members, m)
		}
		return members
	})
}

func (r *rig) consume(level int8, offset int64, numbers ...int32) *consumer {
	c := &consumer{r.registry.Open(), level, offset, numbers}
	r.consumers = append(r.consumers, c)
	return c
}

// run lets three rounds pass, and returns whether the group g reads committed.
func (r *rig) run() bool {
	r.ReadsCommitted("g", "orders")
	for range 3 {
		for _, c := range r.consumers {
			note(c.Conn, fetchOf(17, c.level, c.offset, c.numbers...), r.now.Add(Interval/2))
		}
		r.now = r.now.Add(Interval)
		for group, sequence := range r.sequences {
			r.Update(group, Version{Sequence: sequence}, nil)
		}
		r.Sweep(r.now)
		r.Poll(context.Background(), r.Wanted())
	}
	return r.ReadsCommitted("g", "orders")
}

func (r *rig) answer() Answer {
	r.run()
	return r.Poll(context.Background(), []Question{{Group: "g", Topic: "orders", Partitions: []int32{0}}})[0]
}

func TestAnyDoubtDeniesReadCommitted(t *testing.T) {
	for name, doubt := range map[string]func(*rig, *consumer){
		"a member that has not fetched what the other did before": func(r *rig, a *consumer) {
			a.numbers = []int32{0}
			r.assign("g", assignment{"a": {0}, "b": {1}})
		},
		"a member that has not fetched what another group does": func(r *rig, _ *consumer) {
			r.assign("other", assignment{"a": {0, 1}})
			r.assign("g", assignment{"b": {0, 1}})
		},
		"a new member without a partition": func(r *rig, _ *consumer) { r.assign("g", assignment{"a": {0, 1}, "b": nil}) },
		"another level under the same id":  func(r *rig, _ *consumer) { r.consume(0, 0, 5) },
		"a daemon that does not respond":   func(r *rig, _ *consumer) { r.silent = true },
		"no member":                        func(r *rig, _ *consumer) { r.assign("g", nil) },
		"a deleted group":                  func(r *rig, _ *consumer) { clear(r.sequences) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig()
			r.assign("g", assignment{"a": {0, 1}})
			require.False(t, r.run())
			a := r.consume(1, 0, 0, 1)
			require.True(t, r.run())
			doubt(r, a)
			require.False(t, r.run())
		})
	}
}

func TestMembersAndGroupsMayShareAClientID(t *testing.T) {
	r := newRig()
	r.assign("other", assignment{"x": {0, 1}})
	r.assign("g", assignment{"a": {0}, "b": {1}, "standby": nil, "worker": {2}})
	r.consume(1, 0, 0, 1)
	r.consume(1, 0, 0)
	r.consume(1, 0, 1)
	r.now = r.now.Add(standbyAfter)
	require.True(t, r.run())
	r.consumers = nil
	require.True(t, r.run(), "members that pause keep their level")
	r.now = r.now.Add(validFor)
	require.False(t, r.ReadsCommitted("g", "orders"), "the poll is old")
	require.True(t, r.run())
	r.assign("g", assignment{"a": {0}, "c": {1}})
	require.False(t, r.ReadsCommitted("g", "orders"), "before the next poll")
}

func TestAnEmptyGroupKeepsTheLevelOfItsLastMembers(t *testing.T) {
	r := newRig()
	r.assign("g", assignment{"a": {0}})
	require.Equal(t, Answer{Positions: map[int32]Position{0: {-1, -1}}}, r.answer())
	r.consume(0, 7, 0)
	require.True(t, r.answer().Uncommitted)
	r.assign("g", nil)
	require.Equal(t, Answer{Uncommitted: true}, r.answer())
}

func TestWhereAnOwnerBegan(t *testing.T) {
	r := newRig()
	r.assign("other", assignment{"x": {0}})
	r.consume(0, 0, 0)
	r.run()
	r.assign("g", assignment{"a": {0}})
	a := r.consume(0, 5000, 0)
	require.Equal(t, Position{5000, 5000}, r.answer().Positions[0], "beside an older group")
	a.Close()
	a.Conn, a.offset = r.registry.Open(), 5100
	require.Equal(t, Position{5000, 5100}, r.answer().Positions[0], "on a new connection")
	a.numbers = nil
	r.assign("g", assignment{"a": nil, "b": {0}})
	r.consume(0, 6000, 0)
	require.Equal(t, Position{6000, 6000}, r.answer().Positions[0], "the next owner")
}
