package e2e

import (
	"fmt"
	"net"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/lab"
)

// runBrokerOf runs a fake Kafka whose only broker has the id.
func runBrokerOf(t *testing.T, id int32) *kfake.Cluster {
	t.Helper()
	kafka := runKafka(t, freePort(t), "ids")
	_, _, err := kafka.AddNode(id, 0)
	require.NoError(t, err)
	require.NoError(t, kafka.RemoveNode(0))
	return kafka
}

// Kafka's ids begin at 0, 1 or 1001, and where somebody numbers the machines, anywhere.
func TestOrdinaryBrokerIDsNeedNoSetting(t *testing.T) {
	t.Parallel()
	for _, id := range []int32{1, 1001} {
		t.Run(strconv.Itoa(int(id)), func(t *testing.T) {
			t.Parallel()
			kafka := runBrokerOf(t, id)
			d := start(t, append([]string{"serve", "--data-dir", t.TempDir(), "--kafka-brokers", kafka.ListenAddrs()[0]}, freePorts(t, 3).args()...)...)
			produce(t, d.Bootstrap, "t", 0, 3)
			require.Len(t, consumeGroup(t, d.Bootstrap, "g", "t", 3), 3)
			r := runCommand(t, nil, "status", "--http", d.HTTP)
			require.Equal(t, exitOK, r.code, r.stdout)
			require.Contains(t, r.stdout, fmt.Sprintf("brokers %d\n", id))
		})
	}
}

// notReady awaits that the daemon says that it is not ready, with these words, in all places.
func (d *node) notReady(words ...string) {
	d.t.Helper()
	lab.Await(d.t, func(a *lab.Attempt) {
		status, body := d.get("/readyz")
		require.Equal(a, http.StatusServiceUnavailable, status)
		said := []string{body}
		for _, args := range [][]string{{"status"}, {"status", "--short"}} {
			r := runCommand(d.t, nil, append(args, "--http", d.HTTP)...)
			require.Equal(a, exitFailed, r.code, r.stdout)
			require.Contains(a, r.stdout, "ready: no: ")
			require.NotContains(a, r.stdout, "is unreachable")
			said = append(said, r.stdout)
		}
		for _, text := range said {
			for _, w := range words {
				require.Contains(a, text, w)
			}
		}
	})
}

func TestNotReadyWithoutPortsForTheBrokers(t *testing.T) {
	t.Parallel()
	kafka := runBrokerOf(t, 1001)
	p := freePorts(t, 3)
	args := append([]string{"--kafka-brokers", kafka.ListenAddrs()[0], "--first-broker-id", "0"}, p.args()...)
	d := start(t, append([]string{"serve", "--data-dir", t.TempDir()}, args...)...)
	d.notReady("broker 1001 has no port", "--first-broker-id")
	r := runCommand(t, nil, append([]string{"check"}, args...)...)
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stdout, "--first-broker-id")
}

// The commonest mistake with containers: a broker gives an address for itself that leads nowhere from here.
func TestNotReadyWhereBrokersCannotBeReached(t *testing.T) {
	t.Parallel()
	kafka := runKafka(t, freePort(t), "astray")
	nobody := freePort(t)
	var port atomic.Int32 // that the broker names
	port.Store(int32(nobody))
	kafka.ControlKey(int16(kmsg.Metadata), func(req kmsg.Request) (kmsg.Response, error, bool) {
		kafka.KeepControl()
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		id := "astray"
		resp.ClusterID = &id
		b := kmsg.NewMetadataResponseBroker()
		b.NodeID, b.Host, b.Port = 0, "127.0.0.1", port.Load()
		resp.Brokers = append(resp.Brokers, b)
		return resp, nil, true
	})
	d := start(t, append([]string{"serve", "--data-dir", t.TempDir(), "--kafka-brokers", kafka.ListenAddrs()[0]}, freePorts(t, 1).args()...)...)
	d.notReady(fmt.Sprintf("127.0.0.1:%d", nobody), "advertised.listeners")

	_, right, err := net.SplitHostPort(kafka.ListenAddrs()[0])
	require.NoError(t, err)
	n, err := strconv.Atoi(right)
	require.NoError(t, err)
	port.Store(int32(n))
	require.NoError(t, d.Ready(t.Context()))
	require.Equal(t, exitOK, runCommand(t, nil, "status", "--http", d.HTTP).code)
}
