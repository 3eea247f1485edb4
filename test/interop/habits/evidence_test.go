package habits

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kgo"
)

// judge adds the oracle's verdict on the group to an outcome. The oracle sees all partitions as one, laid end to end.
func (g *group) judge(o *outcome) {
	log := slices.SortedFunc(maps.Values(g.expected()), func(a, b *kgo.Record) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
	e := oracle.Evidence{Keys: map[int32][]*string{}, Unit: time.Microsecond}
	positions := map[recordID]int64{}
	for i, r := range log {
		positions[idOf(r)] = int64(i)
		e.Keys[0] = append(e.Keys[0], new(r.Topic+"/"+string(r.Key)))
	}
	for _, c := range g.history() {
		position, known := positions[c.recordID]
		if !known {
			position = -1
		}
		e.HandlerCalls = append(e.HandlerCalls, oracle.HandlerCall{
			Member: fmt.Sprint(g.name, "-", c.member), Worker: fmt.Sprint(c.topic, "-", c.number),
			Offset: position, Key: new(c.topic + "/" + c.key), Begun: c.at, Ended: c.at, Done: true,
		})
	}
	reached := progressOf(e.HandlerCalls)
	e.Explain = func(before, again *oracle.HandlerCall) oracle.Cause {
		switch {
		case before.Begun < g.commitsLostAt && g.commitsLostAt < again.Begun:
			return oracle.ByOutage
		case g.row.uncommitted > 0 && reached.lastOffset(before, again.Begun)-before.Offset < int64(g.row.uncommitted):
			return oracle.ByPlain
		}
		return oracle.Unexplained
	}
	v := e.Judge()
	o.records += v.Records
	o.lost += len(v.Lost)
	o.reordered += len(v.Violations)
	o.repeated += len(v.Unexplained)
	o.excused += v.Duplicates[oracle.ByPlain] + v.Duplicates[oracle.ByOutage]
	o.examples = append(o.examples, v.Examples()...)
}

// progress has the steps by which each member has come further in each of its partition numbers, in the order of time.
type progress map[[2]string][]*oracle.HandlerCall

func progressOf(calls []oracle.HandlerCall) progress {
	p := progress{}
	for _, c := range slices.SortedStableFunc(slices.Values(calls), func(a, b oracle.HandlerCall) int { return cmp.Compare(a.Begun, b.Begun) }) {
		key := [2]string{c.Member, c.Worker}
		if steps := p[key]; len(steps) == 0 || c.Offset > steps[len(steps)-1].Offset {
			p[key] = append(steps, &c)
		}
	}
	return p
}

// lastOffset returns how far the member of a call had come in its partition number before an instant.
func (p progress) lastOffset(of *oracle.HandlerCall, until int64) int64 {
	steps := p[[2]string{of.Member, of.Worker}]
	if i := sort.Search(len(steps), func(i int) bool { return steps[i].Begun >= until }); i > 0 {
		return max(of.Offset, steps[i-1].Offset)
	}
	return of.Offset
}

func TestEvidence(t *testing.T) {
	for name, test := range map[string]struct {
		offsets []int64
		want    outcome
	}{
		"clean":     {[]int64{0, 1, 2, 3}, outcome{}},
		"loss":      {[]int64{0, 1, 2}, outcome{lost: 1}},
		"swap":      {[]int64{0, 2, 1, 3}, outcome{reordered: 1}},
		"unknown":   {[]int64{0, 1, 2, 3, 9}, outcome{reordered: 1}},
		"rebalance": {[]int64{0, 1, 2, 2, 3}, outcome{excused: 1}},
		"replay":    {[]int64{0, 1, 2, 3, 0, 1, 2, 3}, outcome{repeated: 3, excused: 1}},
	} {
		g := &group{side: &side{row: &row{uncommitted: 1}, log: map[recordID]*kgo.Record{}}}
		g.expect([]*kgo.Record{{Offset: 0}, {Offset: 1}, {Offset: 2}, {Offset: 3}})
		for i, offset := range test.offsets {
			g.calls = append(g.calls, call{offset: offset, at: int64(i)})
		}
		var got outcome
		g.judge(&got)
		test.want.records = 4
		assert.Equal(t, test.want.String(), got.String(), name)
	}
}
