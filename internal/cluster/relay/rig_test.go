package relay

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// waitTimeout bounds every wait; nothing is expected to take that long.
const waitTimeout = time.Minute

// quietTime exceeds the retry delays of routers and servers, and is less than the timeout of a silent link.
const quietTime = time.Second

// calls is a coordinator that leaves the answers to the test.
type calls chan coordinator.Call

func (c calls) Serve(call coordinator.Call) { c <- call }

func (c calls) take(t testing.TB) coordinator.Call {
	t.Helper()
	select {
	case call := <-c:
		return call
	case <-time.After(waitTimeout):
		t.Fatal("no request reached the coordinator")
		panic("unreachable")
	}
}

// none checks that no request reaches the coordinator within quietTime.
func (c calls) none(t testing.TB) {
	t.Helper()
	bubble.Advance(quietTime)
	select {
	case call := <-c:
		t.Fatalf("%s reached the coordinator", kmsg.NameForKey(call.Msg.Key()))
	default:
	}
}

func accept(c coordinator.Call) { c.To.Reply(c.Msg.ResponseKind()) }

func decline(c coordinator.Call, untouched bool) {
	c.To.(coordinator.Decliner).Decline(nil, untouched)
}

// node is a daemon as far as relaying is concerned. The test says who leads.
type node struct {
	id     uint64
	port   *peer.Port
	calls  calls
	router *Router
	server *Server
	lines  *observer.ObservedLogs
}

// rig is a cluster whose nodes reach one another through proxies.
type rig struct {
	t       testing.TB
	nodes   []*node
	network peer.Network
	gates   []*gate // in front of the nodes' ports
}

// newRig starts n nodes in a bubble.
func newRig(t testing.TB, n int, change ...func(*RouterConfig)) *rig {
	t.Helper()
	return newRigOn(t, new(bubble.Network), n, change...)
}

func newRigOn(t testing.TB, network peer.Network, n int, change ...func(*RouterConfig)) *rig {
	t.Helper()
	r := &rig{t: t, network: network}
	for i := range n {
		core, lines := observer.New(zap.DebugLevel)
		log := zap.New(core)
		id := uint64(i + 1)
		port, err := peer.Listen(t.Context(), peer.Config{NodeID: id, Listen: "127.0.0.1:0", Logger: log, Network: network})
		require.NoError(t, err)
		nd := &node{id: id, port: port, calls: make(calls, 1000), lines: lines}
		cfg := RouterConfig{Coordinator: nd.calls, Timeout: waitTimeout, Logger: log, Metrics: NewMetrics(prometheus.NewRegistry())}
		for _, f := range change {
			f(&cfg)
		}
		nd.router = NewRouter(cfg)
		nd.server = NewServer(ServerConfig{NodeID: id, Coordinator: nd.calls, Members: r.members, Dial: port.Dial, Logger: log})
		port.Handle(peer.Relay, nd.router.Serve)
		g := newGate(t, network, port.Addr().String())
		r.nodes, r.gates = append(r.nodes, nd), append(r.gates, g)
	}
	t.Cleanup(func() {
		for i, n := range r.nodes {
			n.server.Close()
			r.gates[i].close()
			require.NoError(t, n.port.Close())
		}
	})
	return r
}

func (r *rig) members() (members []Member) {
	for i, n := range r.nodes {
		members = append(members, Member{ID: n.id, Addrs: []string{r.gates[i].addr()}})
	}
	return members
}

// lead makes a node the leader of a term, after all others have heard that they are not.
func (r *rig) lead(id int, term uint64) {
	r.t.Helper()
	for _, n := range r.nodes {
		if int(n.id) != id {
			n.router.Resign()
			n.server.Resign()
		}
	}
	for _, n := range r.nodes {
		bubble.Await(r.t, "the end of the old link", func() bool {
			to := n.router.current.Load()
			return to == nil || to.link != nil && to.link.ctx.Err() != nil || int(n.id) == id
		})
	}
	n := r.nodes[id-1]
	n.router.Lead(term)
	n.server.Lead(term)
}

// client is one connection of a client to a node.
type client struct {
	t     testing.TB
	local wire.Local
	ended func()
}

func (n *node) client(t testing.TB) *client {
	local, ended := n.router.Open()
	return &client{t, local, ended}
}

// answer is where the response to a request goes.
type answer chan kmsg.Response

func (c *client) send(msg kmsg.Request, version int16) answer {
	msg.SetVersion(version)
	a := make(answer, 1)
	r := wire.NewRequest(msg, "client", "/192.0.2.7", 3, func(resp kmsg.Response) { a <- resp })
	r.Body = msg.AppendTo(nil)
	c.local.Serve(r)
	return a
}

func (c *client) heartbeat(generation int32) answer {
	return c.send(&kmsg.HeartbeatRequest{Group: "g", MemberID: "m", Generation: generation}, 3)
}

func (c *client) commit(offset int64) answer {
	return c.send(&kmsg.OffsetCommitRequest{Group: "g", MemberID: "m", Generation: 1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: "orders", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}},
	}}}, 8)
}

// offset reads a commit that has reached a coordinator.
func offset(t testing.TB, c coordinator.Call) int64 {
	t.Helper()
	switch m := c.Msg.(type) {
	case interface {
		Commit() *kmsg.OffsetCommitRequest
	}:
		return m.Commit().Topics[0].Partitions[0].Offset
	case *kmsg.OffsetCommitRequest:
		return m.Topics[0].Partitions[0].Offset
	}
	t.Fatalf("%T", c.Msg)
	return 0
}

func get(t testing.TB, a answer) kmsg.Response {
	t.Helper()
	select {
	case resp := <-a:
		return resp
	case <-time.After(waitTimeout):
		t.Fatal("no answer")
		panic("unreachable")
	}
}

func (a answer) none(t testing.TB) {
	t.Helper()
	bubble.Advance(quietTime)
	select {
	case resp := <-a:
		t.Fatalf("answered: %+v", resp)
	default:
	}
}

// codeOf returns the first error code of an answer.
func codeOf(t testing.TB, resp kmsg.Response) int16 {
	t.Helper()
	if e, ok := resp.(*wire.Encoded); ok {
		resp = e.Request.ResponseKind()
		require.NoError(t, resp.ReadFrom(e.Body))
	}
	switch r := resp.(type) {
	case *kmsg.HeartbeatResponse:
		return r.ErrorCode
	case *kmsg.JoinGroupResponse:
		return r.ErrorCode
	case *kmsg.SyncGroupResponse:
		return r.ErrorCode
	case *kmsg.ListGroupsResponse:
		return r.ErrorCode
	case *kmsg.LeaveGroupResponse:
		return r.ErrorCode
	case *kmsg.OffsetCommitResponse:
		if len(r.Topics) == 0 {
			return 0
		}
		return r.Topics[0].Partitions[0].ErrorCode
	}
	t.Fatalf("%T", resp)
	return 0
}

// gate is a proxy in front of a node's port that can stand still, for everybody or for what one node has dialled.
type gate struct {
	network peer.Network
	ln      net.Listener
	wg      sync.WaitGroup

	mu     sync.Mutex
	moved  sync.Cond // what pass looks at has changed
	target string    // empty: not known yet
	frozen map[uint64]bool
	closed bool
	conns  map[net.Conn]struct{}
}

const everybody = 0 // in gate.frozen

func newGate(t testing.TB, network peer.Network, target string) *gate {
	t.Helper()
	ln, err := network.Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	g := &gate{network: network, ln: ln, target: target, frozen: make(map[uint64]bool), conns: make(map[net.Conn]struct{})}
	g.moved.L = &g.mu
	g.wg.Go(func() {
		for {
			in, err := ln.Accept()
			if err != nil {
				return
			}
			g.wg.Go(func() { g.join(in) })
		}
	})
	return g
}

func (g *gate) addr() string { return g.ln.Addr().String() }

// lead says where the gate leads to.
func (g *gate) lead(target string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.target = target
	g.moved.Broadcast()
}

// join passes a connection on. What a node says first tells which one it is.
func (g *gate) join(in net.Conn) {
	defer g.note(in)()
	hello := make([]byte, 18)
	if _, err := io.ReadFull(in, hello); err != nil {
		return
	}
	from := binary.BigEndian.Uint64(hello[10:])
	target, ok := g.pass(from)
	if !ok {
		return
	}
	out, err := g.network.DialContext(context.Background(), "tcp", target)
	if err != nil {
		return
	}
	defer g.note(out)()
	if _, err := out.Write(hello); err != nil {
		return
	}
	var both sync.WaitGroup
	both.Go(func() { g.copy(in, out, from) })
	both.Go(func() { g.copy(out, in, from) })
	both.Wait()
}

// note keeps a connection for cut, until the result is called.
func (g *gate) note(c net.Conn) (forget func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.conns[c] = struct{}{}
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.conns, c)
		_ = c.Close()
	}
}

func (g *gate) copy(to, from net.Conn, id uint64) {
	defer to.Close()
	defer from.Close()
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		if _, ok := g.pass(id); !ok {
			return
		}
		if n > 0 {
			if _, err := to.Write(buf[:n]); err != nil {
				return
			}
		}
		if err != nil {
			return
		}
	}
}

// pass waits while nothing passes, and returns where to; ok is false when the gate is closed.
func (g *gate) pass(id uint64) (target string, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for !g.closed && (g.target == "" || g.frozen[everybody] || g.frozen[id]) {
		g.moved.Wait()
	}
	return g.target, !g.closed
}

// freeze lets nothing more pass of what a node has dialled, or lets it pass again.
func (g *gate) freeze(id uint64, frozen bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.frozen[id] = frozen
	g.moved.Broadcast()
}

// cut closes all connections, as the death of the process behind would.
func (g *gate) cut() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for c := range g.conns {
		_ = c.Close()
	}
}

func (g *gate) close() {
	_ = g.ln.Close()
	g.mu.Lock()
	g.closed = true
	g.moved.Broadcast()
	g.mu.Unlock()
	g.cut()
	g.wg.Wait()
}
