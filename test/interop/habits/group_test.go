package habits

import (
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// An application runs one instance until its context ends. Returning earlier is a crash.
type application func(*instance) error

// An instance is a running consumer or producer.
type instance struct {
	*group
	id     int // from 0, in the order of their starts
	ctx    context.Context
	cancel func()
	done   chan struct{}

	handled atomic.Int64 // records that it has processed, or as a producer had acknowledged
	readyAt atomic.Int64 // the log end at which it last found itself caught up
	blocked atomic.Bool  // it hangs by its habit
}

// A group is the instances of one application.
type group struct {
	*side
	name     string
	app      application
	hasLanes bool
	members  []*instance
	started  int
	store    sync.Map // the application's database, by partition number

	outOfRange atomic.Bool // a member has reported OFFSET_OUT_OF_RANGE

	callsMu sync.Mutex
	calls   []call
	reached map[topicKey]int64 // one more than the highest processed offset
	// commitsLostAt is when the coordinator lost its commits, in the unit of call.at; 0 if never.
	commitsLostAt int64
}

// A call is a record that an application has finished.
type call struct {
	recordID
	member int
	number int32 // the partition as the application sees it
	at     int64 // microseconds since 1970
}

// newGroup returns instances that the oracle does not judge, such as producers.
func (s *side) newGroup(name string, app application) *group {
	g := &group{side: s, name: name + "-" + s.Topic, app: app, reached: map[topicKey]int64{}}
	s.T.Cleanup(func() { g.stop(g.members...) })
	return g
}

// addGroup returns a group that must process all records.
func (s *side) addGroup(name string, app application) *group {
	g := s.newGroup(name, app)
	s.groups = append(s.groups, g)
	return g
}

func (m *instance) process(records ...*kgo.Record) {
	for _, r := range records {
		m.add(call{idOf(r), m.id, r.Partition, time.Now().UnixMicro()})
	}
}

func (m *instance) add(c call) {
	m.callsMu.Lock()
	defer m.callsMu.Unlock()
	m.calls = append(m.calls, c)
	m.reached[c.topicKey] = max(m.reached[c.topicKey], c.offset+1)
	m.handled.Add(1)
}

func (g *group) history() []call {
	g.callsMu.Lock()
	defer g.callsMu.Unlock()
	return slices.Clip(g.calls)
}

func (g *group) enableLanes(options ...string) {
	if g.onLanes {
		g.hasLanes = true
		g.Command(g.T, append([]string{"lanes", "enable", g.name, testbed.OrderByKey}, options...)...)
	}
}

// resize starts instances, or stops the newest ones in an orderly way.
func (g *group) resize(size int) {
	for len(g.members) < size {
		m := &instance{group: g, id: g.started, done: make(chan struct{})}
		m.ctx, m.cancel = context.WithCancel(g.T.Context())
		g.started++
		g.members = append(g.members, m)
		go func() {
			defer close(m.done)
			if err := g.app(m); m.ctx.Err() == nil {
				g.T.Errorf("instance %d of %s has crashed: %v", m.id, g.name, err)
			}
		}()
	}
	g.stop(g.members[size:]...)
}

func (g *group) stop(members ...*instance) {
	for _, m := range members {
		m.cancel()
	}
	for _, m := range members {
		<-m.done
	}
	g.members = slices.DeleteFunc(slices.Clone(g.members), func(m *instance) bool { return slices.Contains(members, m) })
}

// laneStatus is an entry of /v1/lanes.
type laneStatus struct {
	Group string   `json:"group"`
	Lanes int      `json:"lanes"`
	Split int      `json:"split_partitions"`
	Notes []string `json:"notes"`
}

func (g *group) status(t require.TestingT) laneStatus {
	if !g.hasLanes {
		return laneStatus{}
	}
	leader, err := g.Daemons.Leader(g.T.Context())
	require.NoError(t, err)
	_, body, err := leader.Get(g.T.Context(), "/v1/lanes")
	require.NoError(t, err)
	var list struct{ Groups []laneStatus }
	require.NoError(t, json.Unmarshal(body, &list))
	i := slices.IndexFunc(list.Groups, func(s laneStatus) bool { return s.Group == g.name })
	require.NotEqual(t, -1, i, "/v1/lanes lacks the group: %s", body)
	return list.Groups[i]
}

func (g *group) notes(t require.TestingT) string { return strings.Join(g.status(t).Notes, "\n") }

// matches is false for an empty pattern.
func matches(pattern, notes string) bool {
	return pattern != "" && regexp.MustCompile(pattern).MatchString(notes)
}

// awaitMembers waits until the coordinator knows exactly the running instances.
func (g *group) awaitMembers() {
	g.await("all members have joined", func(a *lab.Attempt) {
		classic, _ := g.admin.DescribeGroups(g.T.Context(), g.name)
		joined := len(classic[g.name].Members)
		if joined == 0 {
			consumer, _ := g.admin.DescribeConsumerGroups(g.T.Context(), g.name)
			joined = len(consumer[g.name].Members)
		}
		if joined != len(g.members) {
			a.Errorf("%d of %d", joined, len(g.members))
		}
	})
}

// awaitWork waits until all members have processed further records. Without lanes, or with a note that matches reason, one member for each
// partition suffices.
func (g *group) awaitWork(reason string) {
	g.T.Helper()
	before := map[*instance]int64{}
	for _, m := range g.members {
		before[m] = m.handled.Load()
	}
	var working int
	g.await("the members of "+g.name+" work", func(a *lab.Attempt) {
		working = 0
		for m, handled := range before {
			if m.handled.Load() > handled {
				working++
			}
		}
		want, notes := len(g.members), g.notes(a)
		if !g.hasLanes || matches(reason, notes) {
			want = min(want, int(g.row.partitions)*len(g.busy))
			if g.row.joinsTopics {
				want = min(want, int(g.row.partitions))
			}
		}
		if working < want {
			a.Errorf("%d of %d work; notes: %q", working, want, notes)
		} else if g.hasLanes && working < len(g.members) {
			g.T.Log("whole:", notes)
		}
	})
	if g == g.groups[0] {
		g.outcome.working = working
	}
}

// caughtUp returns the condition that each key has reached its present last record. The oracle finds records that were skipped on the way.
func (g *group) caughtUp() func(*lab.Attempt) {
	ends := map[topicKey]int64{}
	for id := range g.expected() {
		ends[id.topicKey] = max(ends[id.topicKey], id.offset+1)
	}
	return func(a *lab.Attempt) {
		g.callsMu.Lock()
		defer g.callsMu.Unlock()
		for key, end := range ends {
			if g.reached[key] < end {
				a.Errorf("key %v is at offset %d of %d", key, g.reached[key], end)
				return
			}
		}
	}
}

func (g *group) catchUp() {
	g.T.Helper()
	g.await(g.name+" has caught up", g.caughtUp())
}

// advance waits until the group has processed further rounds of the feed.
func (g *group) advance(rounds int64) {
	g.T.Helper()
	g.pass(rounds)
	g.catchUp()
}

// cycle takes a group from one member to four and back, under the feed.
func cycle(g *group) {
	g.begin()
	g.scaleOut(4)
	g.scaleIn()
}

// begin starts the feed and one member.
func (g *group) begin() {
	g.write(keys)
	g.startFeed()
	g.resize(1)
	g.advance(1)
	g.advance(1)
	if g.row.fromLatest {
		first := map[string]int64{}
		for _, c := range slices.Backward(g.history()) {
			first[c.topic] = c.offset
		}
		g.forget(func(id recordID) bool { return id.offset < first[id.topic] })
	}
}

// scaleOut adds members, and requires that they get work and keep it.
func (g *group) scaleOut(size int) {
	g.resize(size)
	g.awaitMembers()
	g.awaitWork(g.row.reason)
	g.advance(5)
	g.awaitWork(g.row.reason)
}

// scaleIn leaves the oldest member. The lanes get a chance to merge under the feed, and must merge without it.
func (g *group) scaleIn() {
	g.resize(1)
	g.advance(4)
	if !g.row.staysSplit {
		g.stopFeed()
		g.awaitMerge()
		g.startFeed()
	}
	g.advance(2)
}

func (g *group) awaitMerge() {
	g.await("the lanes merge", func(a *lab.Attempt) {
		if status := g.status(a); status.Split > 0 {
			a.Errorf("notes: %q", status.Notes)
		}
	})
}
