package rollout

import (
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/stretchr/testify/assert"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/pods"
)

func TestEvidence(t *testing.T) {
	const lane = 100
	h := newHistory()
	h.extend(0, 3)
	old, next := &pods.Pod{Name: "old", Side: daemon}, &pods.Pod{Name: "next", Side: kafka}
	handle := func(p *pods.Pod, at int64, number int32, offset int64) {
		h.add(p, member.Line{Time: at, Event: "record", Partition: number, Offset: offset, Key: new(keyOf(0, offset))})
	}
	handle(old, 1000, 0, 0)
	h.add(old, member.Line{Time: 1500, Event: "assigned", Partitions: []int32{lane}})
	handle(old, 2000, lane, 1)
	h.add(next, member.Line{Time: 4000, Event: "assigned", Partitions: []int32{0}})
	handle(next, 5000, 0, 0)
	handle(next, 6000, 0, 1)

	assert.Len(t, h.doubleOwners(), 1)
	h.add(old, member.Line{Time: 3000, Event: "revoked", Partitions: []int32{lane}})
	assert.Empty(t, h.doubleOwners())
	assert.Equal(t, 3*time.Millisecond, h.longestPause(1000))
	assert.Len(t, h.verdict().Lost, 1)

	h.outages = []oracle.Span{{From: 0, To: 500}, {From: 7000, To: open}}
	assert.Len(t, h.verdict().Unexplained, 2, "an outage at another time is no excuse")
	h.unmerged = []oracle.Span{{From: 2500, To: 4500}}
	assert.Equal(t, map[oracle.Cause]int{byLanes: 1, oracle.Unexplained: 1}, h.verdict().Duplicates, "only records of lanes are excused")
}

func TestOnlyABlockedPodMayReportItsRevocationLate(t *testing.T) {
	h := newHistory()
	old, next := &pods.Pod{Name: "old", Side: daemon}, &pods.Pod{Name: "next", Side: kafka}
	h.add(old, member.Line{Time: 1000, Event: "assigned", Partitions: []int32{0}})
	h.add(old, member.Line{Time: 2000, Event: "record", Key: new(keyOf(0, 0))})
	h.add(next, member.Line{Time: 3000, Event: "assigned", Partitions: []int32{0}})
	h.add(old, member.Line{Time: 6000, Event: "revoked", Partitions: []int32{0}})
	assert.Len(t, h.doubleOwners(), 1, "there was no fault")

	h.reconnected = 5000
	assert.Empty(t, h.doubleOwners())

	h.add(old, member.Line{Time: 4000, Event: "record", Offset: 1, Key: new(keyOf(0, 1))})
	assert.Len(t, h.doubleOwners(), 1, "it went on")
}
