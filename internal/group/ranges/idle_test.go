package ranges_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/ranges"
)

// described returns how a member is described.
func (w *rangeWorld) described(c *client) event.DescribedMember {
	w.T.Helper()
	d := event.Describe{Req: w.Request("describe"), Groups: []string{w.group}}
	w.do(d)
	for _, m := range w.replies[d.Req].(event.DescribeResult).Groups[0].Members {
		if m.MemberID == c.id {
			return m
		}
	}
	w.T.Fatalf("%s is not described", c.name)
	return event.DescribedMember{}
}

func TestWhyAMemberHasNothing(t *testing.T) {
	t.Run("the last partition stays with the workers", func(t *testing.T) {
		w, a, b := pair(t, rangeConfig())
		p := w.plainClient("p", "range")
		p.rejoin()
		w.settle(a, b, p)
		assert.Equal(t, "plain members have all but one partition of each topic, which stays with the range members (group.keyrange.plain.join)", w.described(p).Idle)
		assert.Empty(t, w.described(a).Idle)
		a.leave()
		b.leave()
		require.False(t, w.image().IsRange())
		assert.Empty(t, w.described(p).Idle, "its leader assigns")
	})
	t.Run("more plain members than partitions", func(t *testing.T) {
		cfg := rangeConfig()
		cfg.PlainJoin = group.PlainTake
		w, a, b := pair(t, cfg)
		p, q := w.plainClient("p", "range"), w.plainClient("q", "range")
		p.rejoin()
		w.settle(a, b, p)
		q.rejoin()
		w.settle(a, b, p, q)
		assert.Equal(t, "there are more members than partitions", w.described(q).Idle)
	})
	t.Run("it waits", func(t *testing.T) {
		w, _, p, part := aligning(t, rangeConfig())
		assert.Equal(t, fmt.Sprintf("waits until t-%d is given back", part), w.described(p).Idle)
	})
	t.Run("no place", func(t *testing.T) {
		cfg := rangeConfig()
		cfg.MaxOwners = 2
		w, a, b := pair(t, cfg)
		c := w.worker("c")
		c.rejoin()
		w.settle(a, b, c)
		assert.Equal(t, "there is no place for it: 2 workers at most share a partition (group.keyrange.max.owners.per.partition)", w.described(c).Idle)
	})
	t.Run("no such topic", func(t *testing.T) {
		w, a, b := pair(t, rangeConfig())
		p := w.plainClient("p", "range")
		p.topics = []string{"missing"}
		p.rejoin()
		w.settle(a, b, p)
		assert.Equal(t, "none of its topics is known", w.described(p).Idle)
	})
	t.Run("a joiner", func(t *testing.T) {
		w := newRangeWorld(t, rangeConfig(), 1)
		a, b := w.worker("a"), w.worker("b")
		a.rejoin()
		b.rejoin()
		assert.Equal(t, "waits until t-0 is given back", w.described(b).Idle)
		w.settle(a, b)
		assert.Empty(t, w.described(b).Idle)
	})
}

// TestAMemberThatStoppedIsSilentBeforeItsSessionEnds: and what it holds says so.
func TestAMemberThatStoppedIsSilentBeforeItsSessionEnds(t *testing.T) {
	w, a, b := pair(t, rangeConfig())
	a.beat()
	b.beat()
	since := awake(w.Leader).Leader.Wall
	w.pass(10 * time.Second)
	a.beat()
	assert.Equal(t, event.DescribedMember{Heard: since}, event.DescribedMember{Heard: w.described(b).Heard, Silent: w.described(b).Silent})
	w.pass(5 * time.Second)
	a.beat()
	assert.False(t, w.described(a).Silent)
	d := w.described(b)
	assert.True(t, d.Silent)
	assert.Equal(t, since, d.Heard)
	req := event.Describe{Req: w.Request("describe"), Groups: []string{w.group}}
	w.do(req)
	for _, r := range w.replies[req.Req].(event.DescribeResult).Groups[0].Shared.Partitions[0].Ranges {
		if r.Worker == "b" {
			assert.Equal(t, "its member is silent since "+ranges.Moment(since)+"; its session ends at "+ranges.Moment(since+30_000), r.Reason)
		} else {
			assert.Empty(t, r.Reason)
		}
	}
	b.beat()
	assert.False(t, w.described(b).Silent)
}
