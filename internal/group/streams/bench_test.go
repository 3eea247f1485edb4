package streams_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
)

// large is a group of 500 threads with endpoints, 4,000 stateful tasks and a standby of each, without the checks of a world.
type large struct {
	m       *group.Machine
	now     time.Time
	members []*event.StreamsHeartbeatResult // the last response of each, with its last tasks
}

func (l *large) step(ev event.Event) {
	fx := l.m.Step(l.now, ev)
	for _, reply := range fx.Replies {
		r := reply.Result.(*event.StreamsHeartbeatResult)
		if r.Tasks == nil && r.Code == image.None {
			r.Tasks = l.members[reply.Req-1].Tasks
		}
		l.members[reply.Req-1] = r
	}
	if len(fx.Proposals) > 0 { // there is one at most
		p := fx.Proposals[0]
		l.step(event.Committed{Token: p.Token, Outcome: l.m.Apply(p.Record)})
	}
}

func (l *large) beat(i int, report bool) {
	h := &event.StreamsHeartbeat{Req: event.ReqID(i + 1), Group: "g", MemberID: strconv.Itoa(i), RebalanceTimeout: -1, Lists: event.NoLists()}
	if last := l.members[i]; last == nil {
		h.Topology, h.RebalanceTimeout, h.Process, h.Endpoint = reads("t"), 30_000, new(strconv.Itoa(i/4)), &image.Endpoint{Port: uint16(i / 4)}
		h.Report(tasks.Roles{})
	} else if h.Epoch, h.EndpointEpoch = last.Epoch, last.EndpointEpoch; report {
		h.Report(*last.Tasks)
	}
	l.step(h)
}

func startLarge(b *testing.B) *large {
	b.Helper()
	cfg := group.DefaultConfig()
	cfg.Streams.Standbys = 1
	l := &large{m: group.New(cfg), members: make([]*event.StreamsHeartbeatResult, 500)}
	l.m.Lead(l.now)
	l.step(event.TopicSeen{Name: "t", ID: image.TopicID{1}, Partitions: 4000})
	l.step(event.TopicSeen{Name: "c", ID: image.TopicID{2}, Partitions: 4000})
	for range 3 {
		for i := range l.members {
			l.beat(i, true)
		}
		l.now = l.now.Add(cfg.Streams.InitialDelay)
		l.step(event.Tick{})
	}
	require.Equal(b, 1, l.m.Stats().GroupsByState["Stable"])
	return l
}

func BenchmarkStartOfALargeGroup(b *testing.B) {
	for b.Loop() {
		startLarge(b)
	}
}

func BenchmarkHeartbeat(b *testing.B) {
	l := startLarge(b)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		l.beat(i%len(l.members), false)
	}
}
