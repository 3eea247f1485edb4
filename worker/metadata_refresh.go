package worker

import (
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// metadataRefresher refreshes a Kafka client's metadata when a broker cannot be reached. The client itself does so only when a fetch or produce
// fails, so it would keep the old address of a coordinator that it does not fetch from for minutes.
type metadataRefresher struct{ cl atomic.Pointer[kgo.Client] }

var _ kgo.HookBrokerConnect = (*metadataRefresher)(nil)

// OnBrokerConnect is called after each attempt to connect.
func (m *metadataRefresher) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if cl := m.cl.Load(); err != nil && cl != nil {
		cl.ForceMetadataRefresh()
	}
}

// coordinatorAddress is the address from which the last response of the group's coordinator came.
type coordinatorAddress struct{ last atomic.Pointer[string] }

var _ kgo.HookBrokerRead = (*coordinatorAddress)(nil)

// OnBrokerRead is called after each response.
func (a *coordinatorAddress) OnBrokerRead(meta kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if err == nil && (key == int16(kmsg.SyncGroup) || key == int16(kmsg.Heartbeat)) {
		a.last.Store(new(net.JoinHostPort(meta.Host, strconv.Itoa(int(meta.Port)))))
	}
}

// seeds returns the bootstrap servers of a new fetch client. The coordinator comes first: it has just responded, whereas a bootstrap
// server that is down would stall the keys of a reopened client for a dial timeout.
func (c *Client) seeds() []string {
	if last := c.coordinator.last.Load(); last != nil {
		return append([]string{*last}, c.cfg.Brokers...)
	}
	return c.cfg.Brokers
}
