package tenants

import (
	"fmt"
	"net"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const brokerLimit, daemonLimit, leaked = 100, 40, 150

var leaker = net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}

func TestMain(m *testing.M) { testbed.Main(m, realkafka.Options{}) }

// reachesBroker sends a request that only a broker can answer.
func reachesBroker(conn net.Conn) bool {
	_, err := load.NewConn(conn).Request(&kmsg.ListTransactionsRequest{})
	return err == nil
}

// leak opens connections, uses each once, and leaves them open.
func leak(b *testbed.Bed) (conns []net.Conn) {
	var requests sync.WaitGroup
	defer requests.Wait()
	for range leaked {
		conn, err := leaker.DialContext(b.T.Context(), "tcp", b.Daemons.Bootstrap())
		require.NoError(b.T, err)
		b.T.Cleanup(func() { conn.Close() })
		conns = append(conns, conn)
		requests.Go(func() { reachesBroker(conn) })
	}
	return conns
}

func produce(b *testbed.Bed, options ...kgo.Opt) {
	client := testbed.NewClient(b.T, b.Daemons.Bootstrap(), options...)
	b.Produce(client, []*kgo.Record{{Topic: b.Topic}})
}

func check(b *testbed.Bed) string {
	out, err := exec.CommandContext(b.T.Context(), testbed.Binary(), append([]string{"check"}, b.Daemons.Nodes[0].Args[1:]...)...).CombinedOutput()
	require.NoError(b.T, err, "%s", out)
	return string(out)
}

func TestLeakedConnections(t *testing.T) {
	kafka := testbed.StartKafka(t, realkafka.Options{
		Brokers: 1, Properties: testbed.Properties(map[string]string{"max.connections.per.ip": fmt.Sprint(brokerLimit)}),
	})
	t.Run("a limit protects the others", func(t *testing.T) {
		b := testbed.Start(t, testbed.Options{Kafka: kafka, Args: []string{fmt.Sprint("--max.connections.per.ip=", daemonLimit)}})
		require.NotContains(t, check(b), "One client can use it up")
		conns := leak(b)
		produce(b)
		require.EqualValues(t, daemonLimit, b.Metric("coordinatord_connections_per_ip_max"))
		require.EqualValues(t, leaked-daemonLimit, b.Metric(`coordinatord_connections_refused_total{limit="max.connections.per.ip"}`))
		b.Await("one warning", func(c *assert.CollectT) {
			require.Equal(c, 1, strings.Count(b.Daemons.Nodes[0].Log.String(), "refusing client connections"))
		})

		working := 0
		for _, conn := range conns {
			if reachesBroker(conn) {
				working++
			}
			conn.Close()
		}
		require.Equal(t, daemonLimit, working)
		produce(b, kgo.Dialer(leaker.DialContext))
	})
	t.Run("without it they are locked out, and check says so", func(t *testing.T) {
		b := testbed.Start(t, testbed.Options{Kafka: kafka})
		require.Regexp(t, "note  The brokers' max.connections.per.ip of 100 .* One client can use it up", check(b))
		leak(b)
		// Several, because a connection of the daemon or the test may free its place at the broker meanwhile.
		lockedOut := false
		for i := 0; i < 10 && !lockedOut; i++ {
			conn, err := net.Dial("tcp", b.Daemons.Bootstrap())
			require.NoError(t, err)
			t.Cleanup(func() { conn.Close() })
			lockedOut = !reachesBroker(conn)
		}
		require.True(t, lockedOut)
	})
}
