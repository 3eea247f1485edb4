package migrate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/view"
)

// at makes offsets of a topic, by partition; -1: none.
func at(topic string, offsets ...int64) Offsets {
	all := make(Offsets)
	for i, o := range offsets {
		if o >= 0 {
			all[Partition{topic, int32(i)}] = Offset{At: o, LeaderEpoch: -1}
		}
	}
	return all
}

func TestPlan(t *testing.T) {
	const lastCommit = 100
	mirrored := func(seen, sent int64) *image.Link {
		return linkedPartitions{{"t", 0}: {Seen: seen, Sent: sent}}.link("g")
	}
	deleted, shared := mirrored(5, 5), linkedPartitions{{"t", 0}: {Seen: 5, Sent: 5}, {"t", 1}: {Seen: 3, Sent: -1}}.link("g")
	deleted.Deleted, shared.Deleted = true, true
	for name, c := range map[string]struct {
		link          *image.Link
		want, onKafka Offsets
		members       bool
		does          string
	}{
		"new":                          {nil, at("t", 5), nil, false, "commit"},
		"imported earlier":             {nil, at("t", 5), at("t", 3), false, "commit"},
		"Kafka is ahead":               {nil, at("t", 5), at("t", 7), false, "skip"},
		"up to date":                   {mirrored(5, 5), at("t", 5), at("t", 5), false, ""},
		"reset on the daemon":          {mirrored(5, 5), at("t", 0), at("t", 5), false, "commit"},
		"leader died before its write": {mirrored(5, 7), at("t", 9), at("t", 5), false, "commit"},
		"leader died after its write":  {mirrored(5, 7), at("t", 9), at("t", 7), false, "commit"},
		"expired on Kafka":             {mirrored(5, 5), at("t", 5), nil, false, "commit"},
		"exported":                     {mirrored(5, 5), at("t", 9), at("t", 9), false, ""},
		"members on Kafka":             {mirrored(5, 5), at("t", 9), at("t", 5), true, "skip"},
		"commit on Kafka":              {mirrored(5, 5), at("t", 9), at("t", 6), false, "skip"},
		"reset on Kafka":               {mirrored(5, 5), at("t", 5), at("t", 0), false, "skip"},
		"new partition on Kafka":       {mirrored(5, 5), at("t", 9), at("t", 5, 1), false, "skip"},
		"moved back, then reset":       {&image.Link{LastCommit: lastCommit}, at("t", 5), at("t", 0), false, "skip"},
		"moved back, then deleted":     {&image.Link{LastCommit: lastCommit}, at("t", 5), nil, false, "skip"},
		"moved back, a straggler":      {&image.Link{LastCommit: 1}, at("t", 6), at("t", 8), false, "skip"},
		"moved back, imported again":   {&image.Link{LastCommit: 1}, at("t", 9), at("t", 8), false, "commit"},
		"deleted":                      {deleted, nil, at("t", 5), false, "remove group"},
		"deleted, Kafka has more":      {shared, nil, at("t", 5, 3), false, "remove"},
		"deleted after moving back":    {deleted, nil, at("t", 6), false, "skip"},
		"expired on the daemon":        {mirrored(5, 5), nil, at("t", 5), false, ""},
	} {
		t.Run(name, func(t *testing.T) {
			own := &coordinator.LinkedGroup{Name: "g", Exists: c.want != nil, Link: c.link}
			if own.Exists {
				own.LastCommit = lastCommit
			}
			onKafka := &Group{Exists: c.onKafka != nil, HasMembers: c.members, Offsets: c.onKafka}
			for range 2 { // the second time as the next leader, before anything was written
				s, does := plan(own, c.want, onKafka, unguarded), ""
				switch {
				case s.commit != nil:
					does = "commit"
					require.Equal(t, c.want, s.commit)
				case s.remove != nil:
					does = "remove"
					require.Equal(t, []Partition{{"t", 0}}, s.remove)
				case s.removeGroup:
					does = "remove group"
				case !s.before.Mirrored:
					does = "skip"
				}
				require.Equal(t, c.does, does)
				own.Link = s.before
			}
		})
	}
}

func TestFold(t *testing.T) {
	v := &view.View{Name: "v", Topic: "t", Partitions: 2, Factor: 2}
	withTopic := at("v", 9, 8, 7, 9)
	withTopic[Partition{"t", 0}], withTopic[Partition{"t", 1}] = Offset{At: 4, LeaderEpoch: -1}, Offset{At: 20}
	for name, c := range map[string]struct{ from, to Offsets }{
		"the lowest":          {at("v", 9, 8, 7, 9), at("t", 7, 8)},
		"one without offset":  {at("v", 9, -1, -1, -1), at("t", 2)},
		"below the log start": {at("v", 9, 1, 7, 9), at("t", 7, 3)},
		"the topic too":       {withTopic, at("t", 4, 8)},
	} {
		c.from.Fold(v, []int64{2, 3})
		require.Equal(t, c.to, c.from, name)
	}
}

func TestALinkStaysWhileEitherSideHasTheGroup(t *testing.T) {
	expired := func(age time.Duration, exists bool, onKafka *Group) bool {
		m := &Mirror{Bridge: &Bridge{cfg: Config{Clock: coordinator.SystemClock{}}}, unused: map[string]time.Time{"g": time.Now().Add(-age)}}
		return m.expired(&job{LinkedGroup: &coordinator.LinkedGroup{Name: "g", Exists: exists}}, onKafka)
	}
	require.True(t, expired(keepUnused, false, &Group{}))
	require.False(t, expired(0, false, &Group{}))
	require.False(t, expired(keepUnused, true, &Group{}))
	require.False(t, expired(keepUnused, false, &Group{Exists: true}))
	require.False(t, expired(keepUnused, false, &Group{Err: errGroupOmitted}))
}
