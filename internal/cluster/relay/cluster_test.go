package relay

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/raftstore"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// orders is the one topic that there is.
type orders struct{}

var theTopic = coordinator.Topic{Name: "orders", ID: image.TopicID{7}, Partitions: 6}

func (orders) ByName(name string) (coordinator.Topic, bool) { return theTopic, name == theTopic.Name }

func (orders) ByID(id image.TopicID) (coordinator.Topic, bool)          { return theTopic, id == theTopic.ID }
func (orders) Fresh(string, time.Duration) bool                         { return true }
func (orders) Refresh(context.Context, []string, []image.TopicID) error { return nil }
func (orders) Gone(context.Context, image.TopicID) (bool, error)        { return false, nil }
func (orders) Patience(base time.Duration) time.Duration                { return base }

func (orders) KnownEnd(string, image.TopicID, int32) int64 { return image.EndUnknown }

func (orders) List(context.Context, []event.Ask) []event.ListedOffset { return nil }

// member is a node with a real log and a real coordinator. It is the owner that the log calls.
type member struct {
	id     uint64
	port   *peer.Port
	gate   *gate
	loop   *coordinator.Loop
	router *Router
	server *Server
	store  *raftstore.Store

	mu      sync.Mutex
	commits map[string]int // how often each commit was applied, by group and offset
}

func (m *member) Apply(b raftstore.Batch) {
	m.mu.Lock()
	for _, cmd := range b.Commands {
		if rec, err := image.DecodeRecord(cmd); err == nil {
			if c, ok := rec.(*image.OffsetCommit); ok {
				m.commits[fmt.Sprint(c.Group, " ", c.Topics[0].Partitions[0].Offset)]++
			}
		}
	}
	m.mu.Unlock()
	m.loop.Apply(b)
}

func (m *member) Failed(refs []raftstore.Ref, err error, unknown bool) {
	m.loop.Failed(refs, err, unknown)
}

func (m *member) Collect() (uint64, []raftstore.Change) {
	return m.loop.Collect()
}

func (m *member) Load(index uint64, next func() (key, value []byte, ok bool, err error)) error {
	return m.loop.Load(index, next)
}

func (m *member) Lead(term uint64) {
	m.loop.Lead(term)
	m.router.Lead(term)
	m.server.Lead(term)
}

func (m *member) Resign(leader uint64) {
	m.router.Resign()
	m.server.Resign()
	m.loop.Resign(leader)
}

// cluster is three members that reach one another through gates.
type cluster struct {
	t       testing.TB
	members []*member
}

func newCluster(t testing.TB) *cluster {
	t.Helper()
	log := zap.NewNop()
	if testing.Verbose() {
		log = zaptest.NewLogger(t, zaptest.Level(zap.InfoLevel))
	}
	c, network := &cluster{t: t}, &bubble.Network{Latency: 5 * time.Millisecond}
	var peers []raftstore.Peer
	for id := uint64(1); id <= 3; id++ {
		m := &member{id: id, commits: make(map[string]int), gate: newGate(t, network, "")}
		peers = append(peers, raftstore.Peer{ID: id, Addr: m.gate.addr()})
		c.members = append(c.members, m)
	}
	var opening sync.WaitGroup
	for _, m := range c.members {
		log := log.With(zap.Uint64("on", m.id))
		port, err := peer.Listen(t.Context(), peer.Config{NodeID: m.id, Listen: "127.0.0.1:0", Advertise: m.gate.addr(), Logger: log, Network: network})
		require.NoError(t, err)
		m.port = port
		m.gate.lead(port.Addr().String())
		groups := group.DefaultConfig()
		groups.InitialRebalanceDelay = 0
		m.loop = coordinator.New(coordinator.Config{
			Group: groups, Topics: orders{}, Offsets: orders{}, Logger: log, Metrics: coordinator.NewMetrics(prometheus.NewRegistry()),
		})
		m.router = NewRouter(RouterConfig{Coordinator: m.loop, Timeout: waitTimeout / 2, Logger: log, Metrics: NewMetrics(prometheus.NewRegistry())})
		m.server = NewServer(ServerConfig{NodeID: m.id, Coordinator: m.loop, Members: func() (all []Member) {
			for _, p := range peers {
				all = append(all, Member{ID: p.ID, Addrs: []string{p.Addr}})
			}
			return all
		}, Dial: port.Dial, Logger: log})
		port.Handle(peer.Relay, m.router.Serve)
		ask := admin.NewServer(m.id, port, log)
		port.Handle(peer.Admin, ask.Serve)
		opening.Go(func() {
			store, err := raftstore.Open(raftstore.Config{
				NodeID: m.id, Dir: t.TempDir(), Logger: log, SnapshotInterval: time.Hour, WriteBehind: time.Hour,
				StreamLayer: port.StreamLayer(), Peers: peers,
				Found: func(f raftstore.Founding) (map[uint64]string, error) { return ask.Bootstrap(t.Context(), f) },
				Fatal: func(err error) { t.Errorf("fatal: %v", err) },
			}, m)
			if err != nil {
				t.Error(err)
				return
			}
			m.store = store
			m.loop.Attach(store)
			ask.Open(store)
		})
	}
	opening.Wait()
	require.False(t, t.Failed())
	t.Cleanup(c.close)
	return c
}

func (c *cluster) close() {
	for i := range c.members {
		c.freeze(i, false)
	}
	var closing sync.WaitGroup
	for _, m := range c.members {
		closing.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
			defer cancel()
			if err := m.store.Close(ctx); err != nil {
				c.t.Error(err)
			}
			m.server.Close()
			m.loop.Close()
		})
	}
	closing.Wait()
	for _, m := range c.members {
		require.NoError(c.t, m.port.Close())
		m.gate.close()
	}
}

// leader waits until one of the members leads whose index is not in without.
func (c *cluster) leader(without ...int) (at int) {
	c.t.Helper()
	bubble.Await(c.t, "a leader", func() bool {
		for i, m := range c.members {
			to := m.router.current.Load()
			if to != nil && to.link == nil && !slices.Contains(without, i) {
				at = i
				return true
			}
		}
		return false
	})
	return at
}

// client is one connection of a client to a member.
func (c *cluster) client(at int) *client {
	local, ended := c.members[at].router.Open()
	return &client{c.t, local, ended}
}

// freeze lets nothing pass between a member and the others, without their noticing at once, or lets it pass again.
func (c *cluster) freeze(at int, frozen bool) {
	c.members[at].gate.freeze(everybody, frozen)
	for _, m := range c.members {
		m.gate.freeze(c.members[at].id, frozen)
	}
}

// transfer hands leadership over. It is refused until the other nodes have responded to a new leader.
func (c *cluster) transfer() {
	c.t.Helper()
	before := c.leader()
	bubble.Await(c.t, "the transfer", func() bool { return c.members[before].store.Transfer(c.t.Context(), 0) == nil })
	c.leader(before)
}
