package worker

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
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
