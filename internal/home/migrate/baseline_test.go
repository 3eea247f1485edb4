package migrate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/view"
)

func TestOffsetsToTake(t *testing.T) {
	seen := linkedPartitions{{"t", 0}: {Seen: 5, Sent: 6}, {"t", 1}: {Seen: 3, Sent: 3}}.link("g")
	released := &image.Link{Mirrored: true, Topics: seen.Topics}
	views := []*view.View{{Name: "v", Topic: "t", Partitions: 2, Factor: 2}}
	for name, c := range map[string]struct {
		link                  *image.Link
		stored, onKafka, want Offsets
	}{
		"new":                          {nil, nil, at("t", 5), at("t", 5)},
		"stored by v0.3.0":             {nil, at("t", 9), at("t", 12), nil},
		"adopted by v0.3.0":            {released, at("t", 9), at("t", 7), nil},
		"reset on the daemon":          {seen, at("t", 0, 0), at("t", 5, 3), nil},
		"a write of the mirror":        {seen, at("t", 9, 9), at("t", 6, 3), nil},
		"a commit in one partition":    {seen, at("t", 9, 9), at("t", 12, 3), at("t", 12)},
		"reset on Kafka":               {seen, at("t", 9, 9), at("t", 0, 0), at("t", 0, 0)},
		"expired on Kafka":             {seen, at("t", 9, 9), nil, nil},
		"exported":                     {seen, at("t", 9, 9), at("t", 9, 9), nil},
		"deleted":                      {seen, nil, at("t", 5, 3), nil},
		"deleted, then run on Kafka":   {seen, nil, at("t", 12, 3), at("t", 12, 3)},
		"a view, exported":             {seen, at("v", 8, 9, 9, 9), at("t", 8, 9), nil},
		"a view, reset on Kafka":       {seen, at("v", 6, 3, 6, 3), at("t", 2, 3), at("t", 2, 3)},
		"beside an uneven partition":   {seen, at("v", 6, 3, 6, 9), at("t", 2, 3), at("t", 2)},
		"beside a reset on the daemon": {seen, at("v", 6, 0, 6, 0), at("t", 12, 3), at("t", 12)},
		"a view, exported, then a run": {seen, at("v", 9, 9, 9, 9), at("t", 12, 9), at("t", 12, 9)},
	} {
		own := &coordinator.LinkedGroup{Name: "g", Exists: c.stored != nil, Link: c.link, Offsets: coordinator.MergeOffsets(nil, c.stored.ByTopic())}
		require.Equal(t, c.want, toTake(own, views, c.onKafka), name)
		require.True(t, upToDate(rebased(own, c.onKafka, c.want != nil), c.onKafka), name)
	}
}

func TestAStreamOfCommitsRarelyLooks(t *testing.T) {
	p, now := newPace(), time.Unix(1, 0)
	looks := 0
	for range 600 {
		now = now.Add(time.Second)
		if !p.skips(now, "g", coordinator.ToCommit, true) {
			looks++
			p.admitted(now, "g", coordinator.ToCommit)
		}
	}
	require.Equal(t, burstLooks+9, looks)
	require.False(t, p.skips(now, "g", coordinator.ToJoin, true))
	require.False(t, p.skips(now, "g", coordinator.ToCommit, false), "the group was deleted")
	p.prune(now.Add(startTimeout))
	require.Empty(t, p.groups)
}

func TestALinkRemembersThatAStrangerFoundNoOffset(t *testing.T) {
	for seen, want := range map[int64]int64{-1: 0, 5: 1000} {
		own := &coordinator.LinkedGroup{
			Name: "g", Exists: true, HasMembers: true, Offsets: coordinator.MergeOffsets(nil, at("t", 9).ByTopic()),
			Link: linkedPartitions{{"t", 0}: {Seen: seen, Sent: 7}}.link("g"),
		}
		own.Link.Terms.RetainedSince = 1000
		for _, theirs := range []int64{50, 60} {
			next := rebased(own, at("t", theirs), false)
			carryOver(own, ownOffsets(own), next)
			require.Equal(t, want, next.Terms.RetainedSince)
			own.Link = next
		}
	}
}
