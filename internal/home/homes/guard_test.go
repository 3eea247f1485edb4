package homes

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
)

func TestWhoseGuardMemberItIs(t *testing.T) {
	const unmarked, marked = "coordinatord-guard-1f", "coordinatord-guard.71-1f"
	now := time.Unix(3600, 0)
	for name, c := range map[string]struct {
		record home.Record
		member string
		ours   bool
	}{
		"the same mark":                  {home.Record{Phase: home.OnKafka, Mark: 71}, marked, true},
		"another mark":                   {home.Record{Phase: home.Guarded, Mark: 7}, marked, false},
		"a mark, and none in the record": {home.Record{Phase: home.Guarded}, marked, false},
		"no record":                      {home.Record{}, unmarked, false},
		"guarded before the upgrade":     {home.Record{Phase: home.Guarded}, unmarked, true},
		"and has just returned":          {home.Record{Phase: home.OnKafka, Epoch: uint64(now.UnixMilli())}, unmarked, true},
		"and has returned long ago":      {home.Record{Phase: home.OnKafka}, unmarked, false},
	} {
		assert.Equal(t, c.ours, ownerOf(c.record, now).Owns(c.member), name)
	}
}

func TestAnOffsetThatWasOnlySentIsMissingOnKafka(t *testing.T) {
	l := &image.Link{Topics: []image.LinkedTopic{
		{Name: "denied", Partitions: []image.LinkedPartition{{Seen: -1, Sent: 7}}},
		{Name: "mirrored", Partitions: []image.LinkedPartition{{Seen: 0, Sent: 7}}},
	}}
	for _, c := range []struct {
		topic          string
		own            map[int32]int64
		missing, other bool
	}{
		{"denied", map[int32]int64{0: 7}, true, false},
		{"new", map[int32]int64{0: 7}, true, false},
		{"mirrored", map[int32]int64{0: 7}, false, true},
		{"mirrored", map[int32]int64{0: 0, 1: -1}, false, false},
		{"mirrored", map[int32]int64{0: 0, 1: 3}, true, false}, // a visitor may have committed only in the first partition so far
	} {
		missing, other := compareWithKafka(l, c.topic, c.own)
		assert.Equal(t, []bool{c.missing, c.other}, []bool{missing, other}, c)
	}
}

func TestOnlyALongReturnIsStuck(t *testing.T) {
	began := time.Unix(3600, 0)
	s := Status{Record: home.Record{}.Successor(home.Returning, began.UnixMilli()), Reason: "the cause"}
	assert.Empty(t, s.StuckReturn(began.Add(time.Second)))
	assert.Contains(t, s.StuckReturn(began.Add(time.Minute)), ": the cause")
	s.Phase = home.Guarded
	assert.Empty(t, s.StuckReturn(began.Add(time.Hour)))
}
