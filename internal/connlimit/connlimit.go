// Package connlimit bounds the client connections of one daemon, in total and for each IP address. Kafka cannot do the latter, because
// it sees only the daemon's address.
package connlimit

import (
	"errors"
	"math"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
)

// The names of the limits, as flags and in Kafka.
const (
	TotalKey = "max.connections"
	PerIPKey = "max.connections.per.ip"
)

// Unlimited is the default of both limits, as in Kafka; but see [Limits.Within].
const Unlimited = math.MaxInt32

// logPause is the least time between two warnings about one limit. Refused clients retry many times a second.
const logPause = time.Minute

// ErrRefused is the error for a connection beyond a limit. The [Limiter] counts and logs these itself.
var ErrRefused = errors.New("too many connections")

// Limits are numbers of open connections, each at least 1.
type Limits struct{ Total, PerIP int32 }

// A Limiter counts open connections. It is safe for concurrent use, and a nil one admits all.
type Limiter struct {
	log *zap.Logger

	mu           sync.Mutex
	open         int32
	byIP         map[netip.Addr]int32 // without zeros
	total, perIP limit
}

type limit struct {
	key      string
	value    int32
	refused  prometheus.Counter
	unlogged int // refusals since loggedAt
	loggedAt time.Time
}

// New returns a Limiter within the process's limit on open files, and registers its metrics.
func New(limits Limits, reg prometheus.Registerer, log *zap.Logger) *Limiter {
	if files := OpenFiles(); limits != limits.Within(files) {
		limits = limits.Within(files)
		log.Info("the limit on open files bounds client connections", zap.Int("open_files", files), zap.Int32(TotalKey, limits.Total), zap.Int32(PerIPKey, limits.PerIP))
	}
	refused := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "coordinatord_connections_refused_total", Help: "Client connections that were closed at once, by the limit that they exceeded.",
	}, []string{"limit"})
	l := &Limiter{
		log: log, byIP: make(map[netip.Addr]int32),
		total: limit{key: TotalKey, value: limits.Total, refused: refused.WithLabelValues(TotalKey)},
		perIP: limit{key: PerIPKey, value: limits.PerIP, refused: refused.WithLabelValues(PerIPKey)},
	}
	reg.MustRegister(refused, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "coordinatord_connections_per_ip_max", Help: "Open client connections of the IP address that has the most.",
	}, func() float64 {
		l.mu.Lock()
		defer l.mu.Unlock()
		return float64(l.byIP[l.busiest()])
	}))
	return l
}

// Admit counts a client's connection until [Limiter.Release], or returns [ErrRefused]. A nil client is one whose address a proxy has yet
// to name, and counts only towards the total.
func (l *Limiter) Admit(client net.Addr, now time.Time) error {
	if l == nil {
		return nil
	}
	ip := ipOf(client)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case client != nil && l.byIP[ip] >= l.perIP.value:
		return l.refuse(&l.perIP, ip, now)
	case l.open >= l.total.value:
		return l.refuse(&l.total, ip, now)
	}
	l.open++
	if client != nil {
		l.byIP[ip]++
	}
	return nil
}

// Identify counts a connection that was admitted without an address for its client too. After [ErrRefused] it stays without one.
func (l *Limiter) Identify(client net.Addr, now time.Time) error {
	if l == nil {
		return nil
	}
	ip := ipOf(client)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byIP[ip] >= l.perIP.value {
		return l.refuse(&l.perIP, ip, now)
	}
	l.byIP[ip]++
	return nil
}

// Release must be called once for each admitted connection, when it has ended.
func (l *Limiter) Release(client net.Addr) {
	if l == nil {
		return
	}
	ip := ipOf(client)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open--
	if client == nil {
		return
	}
	l.byIP[ip]--
	if l.byIP[ip] == 0 {
		delete(l.byIP, ip)
	}
}

func (l *Limiter) refuse(reached *limit, ip netip.Addr, now time.Time) error {
	reached.refused.Inc()
	reached.unlogged++
	if now.Sub(reached.loggedAt) < logPause {
		return ErrRefused
	}
	busiest := l.busiest() // at the total limit, the refused client is seldom the cause
	l.log.Warn("refusing client connections beyond a limit",
		zap.String("setting", reached.key), zap.Int32("limit", reached.value), zap.Stringer("from", ip), zap.Int("refused", reached.unlogged),
		zap.Stringer("busiest", busiest), zap.Int32("busiest_connections", l.byIP[busiest]))
	reached.unlogged, reached.loggedAt = 0, now
	return ErrRefused
}

func (l *Limiter) busiest() (busiest netip.Addr) {
	var most int32
	for ip, n := range l.byIP {
		if n > most {
			busiest, most = ip, n
		}
	}
	return busiest
}

// ipOf gives an IPv4 client the same address on sockets of both families.
func ipOf(addr net.Addr) netip.Addr {
	tcp, _ := addr.(*net.TCPAddr) // nil has the zero address
	return tcp.AddrPort().Addr().Unmap()
}
