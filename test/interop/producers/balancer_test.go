package producers

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// balancerHost is the host that the daemons advertise.
const balancerHost = "127.0.0.2"

// shareAddress gives all daemons the same ports, each on a loopback address of its own, as daemons behind one load balancer must have.
// With different ports they would list aliases, and a client that finds another daemon at an alias closes all its connections (KIP-1242).
func shareAddress() func(*lab.Node) {
	var port, brokerPorts string
	return func(n *lab.Node) {
		if n.ID == 1 {
			_, port, _ = net.SplitHostPort(n.Bootstrap)
			brokerPorts = lab.Flag(n.Args, "--broker-ports")
		}
		n.SetArgs(lab.WithFlags(n.Args, "--listen", fmt.Sprintf("127.0.0.%d:%s", 10+n.ID, port), "--broker-ports", brokerPorts, "--advertise-host", balancerHost))
	}
}

// A balancer gives each new connection to the next daemon, and forces producers to retry.
type balancer struct {
	bootstrap string
	next      atomic.Uint32

	mu       sync.Mutex
	pending  map[string]bool // by producer: its next request is to fail
	failures map[string]int  // by producer
	// accepted counts, by value, the successful Produce requests that had a record. A client can abandon such a request and send it again.
	accepted map[string]int
}

func startBalancer(t *testing.T, daemons *lab.Cluster) *balancer {
	t.Helper()
	b := &balancer{pending: map[string]bool{}, failures: map[string]int{}, accepted: map[string]int{}}
	_, bootstrap, _ := net.SplitHostPort(daemons.Nodes[0].Bootstrap)
	broker, _, _ := strings.Cut(lab.Flag(daemons.Nodes[0].Args, "--broker-ports"), "-")
	for _, port := range []string{bootstrap, broker} {
		listener, err := net.Listen("tcp", net.JoinHostPort(balancerHost, port))
		require.NoError(t, err)
		t.Cleanup(func() { _ = listener.Close() })
		go func() {
			for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
				host, _, _ := net.SplitHostPort(daemons.Nodes[int(b.next.Add(1))%len(daemons.Nodes)].Bootstrap)
				go b.serve(client.(*net.TCPConn), net.JoinHostPort(host, port))
			}
		}()
	}
	b.bootstrap = net.JoinHostPort(balancerHost, bootstrap)
	return b
}

// failNext makes the next Produce request of a producer fail.
func (b *balancer) failNext(producer string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pending[producer] = true
}

func (b *balancer) failed(producer string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.failures[producer]
}

// producerName finds the producer in the value of an uncompressed record.
var producerName = regexp.MustCompile(`<([-a-z0-9./]+)>[0-9]+;`)

// fails reports whether a request is to fail, and if so whether it is an idempotent producer's.
func (b *balancer) fails(frame []byte) (fails, deduplicated bool) {
	if kmsg.Key(binary.BigEndian.Uint16(frame[4:])) != kmsg.Produce {
		return false, false
	}
	name := producerName.FindSubmatch(frame)
	b.mu.Lock()
	defer b.mu.Unlock()
	if name == nil || !b.pending[string(name[1])] {
		return false, false
	}
	delete(b.pending, string(name[1]))
	b.failures[string(name[1])]++
	return true, strings.Contains(string(name[1]), idempotent)
}

// noteAccepted counts the records of a Produce request, if its response has no error.
func (b *balancer) noteAccepted(request, response []byte) {
	if kmsg.Key(binary.BigEndian.Uint16(request[4:])) != kmsg.Produce {
		return
	}
	resp, body := kmsg.ProduceResponse{Version: int16(binary.BigEndian.Uint16(request[6:]))}, response[8:]
	if resp.IsFlexible() {
		body = body[1:] // the header's tagged fields
	}
	if resp.ReadFrom(body) != nil || slices.ContainsFunc(resp.Topics, func(t kmsg.ProduceResponseTopic) bool {
		return slices.ContainsFunc(t.Partitions, func(p kmsg.ProduceResponseTopicPartition) bool { return p.ErrorCode != 0 })
	}) {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, value := range producerName.FindAll(request, -1) {
		b.accepted[string(value)]++
	}
}

// withoutResent drops the copies of a record that a producer without idempotence has sent again although a daemon had accepted it.
// Kafka itself stores those twice.
func (b *balancer) withoutResent(stored []*kgo.Record) (out []*kgo.Record) {
	b.mu.Lock()
	defer b.mu.Unlock()
	copies := map[string]int{}
	for _, r := range stored {
		value := string(r.Value)
		if copies[value]++; r.ProducerID >= 0 || copies[value] == 1 || copies[value] > b.accepted[value] {
			out = append(out, r)
		}
	}
	return out
}

// serve relays a connection until a request fails, which closes it after the earlier responses. An idempotent producer loses the
// response, so its retry is a duplicate. A plain one loses the request: Kafka itself would store its retry twice.
func (b *balancer) serve(client *net.TCPConn, address string) {
	defer client.Close()
	daemon, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer daemon.Close()
	type forwarded struct {
		request []byte
		deliver bool // the client gets the response
	}
	inFlight := make(chan forwarded, 1024)
	go func() {
		defer close(inFlight)
		for frame := readFrame(client); frame != nil; frame = readFrame(client) {
			fails, deduplicated := b.fails(frame)
			if !fails || deduplicated {
				_, _ = daemon.Write(frame)
				inFlight <- forwarded{frame, !fails}
			}
			if fails {
				return
			}
		}
	}()
	for f := range inFlight {
		frame := readFrame(daemon)
		if frame == nil {
			return
		}
		if b.noteAccepted(f.request, frame); f.deliver {
			_, _ = client.Write(frame)
		}
	}
	// A close with unread requests would reset the connection, and could discard responses.
	_ = client.CloseWrite()
	_ = client.SetReadDeadline(time.Now().Add(lab.Timeout))
	_, _ = io.Copy(io.Discard, client)
}

// readFrame returns the next frame with its length prefix; nil at the end of the connection.
func readFrame(r io.Reader) []byte {
	frame := make([]byte, 4)
	if _, err := io.ReadFull(r, frame); err != nil {
		return nil
	}
	frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
	if _, err := io.ReadFull(r, frame[4:]); err != nil {
		return nil
	}
	return frame
}
