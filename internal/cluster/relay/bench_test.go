package relay

import (
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/wire"
)

// prompt is a coordinator that answers at once, from one goroutine, as a loop does after a committed batch.
type prompt struct {
	mu    sync.Mutex
	calls []coordinator.Call
	wake  chan struct{}
}

func (p *prompt) Serve(c coordinator.Call) {
	p.mu.Lock()
	p.calls = append(p.calls, c)
	p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

func (p *prompt) run() {
	var calls []coordinator.Call
	for range p.wake {
		p.mu.Lock()
		calls, p.calls = p.calls, calls[:0]
		p.mu.Unlock()
		for _, c := range calls {
			accept(c)
		}
	}
}

// benchmark sends requests over 16 connections of a follower with 8 in flight on each, through real sockets to a leader that
// does nothing: what relaying costs.
func benchmark(b *testing.B, msg kmsg.Request, version int16) {
	r := newRigOn(b, peer.TCP, 2)
	p := &prompt{wake: make(chan struct{}, 1)}
	var running sync.WaitGroup
	running.Go(p.run)
	r.nodes[0].server.cfg.Coordinator = p
	r.nodes[0].server.cfg.Members = func() []Member { // no proxy
		return []Member{{ID: 2, Addrs: []string{r.nodes[1].port.Addr().String()}}}
	}
	r.lead(1, 1)
	msg.SetVersion(version)
	body := msg.AppendTo(nil)
	used := func() int64 {
		var u syscall.Rusage
		require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
		return u.Utime.Nano() + u.Stime.Nano()
	}
	const clients, inFlight = 16, 8
	var left atomic.Int64
	left.Store(int64(b.N))
	b.ReportAllocs()
	b.ResetTimer()
	start := used()
	var sending sync.WaitGroup
	for range clients {
		c := r.nodes[1].client(b)
		defer c.ended()
		sending.Go(func() {
			slots := make(chan struct{}, inFlight)
			for left.Add(-1) >= 0 {
				slots <- struct{}{}
				req := wire.NewRequest(msg, "client", "/127.0.0.1", -1, func(kmsg.Response) { <-slots })
				req.Body = body
				c.local.Serve(req)
			}
			for range inFlight {
				slots <- struct{}{}
			}
		})
	}
	sending.Wait()
	b.ReportMetric(float64(used()-start)/float64(b.N), "cpu-ns/op")
	b.StopTimer()
	r.nodes[0].server.Close()
	close(p.wake)
	running.Wait()
}

// BenchmarkRelayedCommit is a commit of ten partitions.
func BenchmarkRelayedCommit(b *testing.B) {
	m := &kmsg.OffsetCommitRequest{Group: "group", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "orders"}}}
	for p := range int32(10) {
		m.Topics[0].Partitions = append(m.Topics[0].Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: 1 << 40, LeaderEpoch: -1})
	}
	benchmark(b, m, 8)
}

// BenchmarkRelayedHeartbeat is a heartbeat.
func BenchmarkRelayedHeartbeat(b *testing.B) {
	benchmark(b, &kmsg.HeartbeatRequest{Group: "group", MemberID: "member", Generation: 7}, 4)
}
