package kafka

import (
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// patienceFactor covers a request that is in flight, the caller's own, and a handshake for a new connection.
	patienceFactor = 4
	// maxTimedBrokers bounds the addresses that have a response time.
	maxTimedBrokers = 4096
)

// responseTimes measures how long brokers take for the daemon's own requests. An estimate rises at once, and falls by halves. Requests
// without a response do not count: patience is for a slow broker, not for a dead one.
type responseTimes struct {
	mu     sync.RWMutex
	byAddr map[string]time.Duration
}

// OnBrokerE2E implements kgo.HookBrokerE2E. Only requests count that a broker answers at once.
func (r *responseTimes) OnBrokerE2E(broker kgo.BrokerMetadata, key int16, e kgo.BrokerE2E) {
	if k := kmsg.Key(key); e.Err() != nil || k != kmsg.Metadata && k != kmsg.ListOffsets && k != kmsg.ApiVersions {
		return
	}
	addr := net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port)))
	took := e.DurationE2E()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byAddr == nil || len(r.byAddr) >= maxTimedBrokers {
		r.byAddr = make(map[string]time.Duration)
	}
	r.byAddr[addr] = max(took, (took+r.byAddr[addr])/2)
}

// ResponseTime returns how long a broker has recently taken to respond; 0 if it is not known. It never blocks.
func (d *Directory) ResponseTime(broker int32) time.Duration {
	addr := d.Table().Broker(broker).Addr
	d.times.mu.RLock()
	defer d.times.mu.RUnlock()
	return d.times.byAddr[addr]
}

// Patience returns how long to wait for a request to any broker: base, which suits a fast cluster, plus a few response times of the
// slowest live broker.
func (d *Directory) Patience(base time.Duration) time.Duration {
	var slowest time.Duration
	for _, broker := range d.Table().IDs() {
		slowest = max(slowest, d.ResponseTime(broker))
	}
	return base + patienceFactor*slowest
}
