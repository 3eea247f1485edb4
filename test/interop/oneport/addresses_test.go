package oneport

import (
	"fmt"
	"os/exec"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// awaitAddress waits until the nodes all advertise the same address for a broker, and that matches a pattern.
func (f *front) awaitAddress(nodes []*lab.Node, broker int32, pattern string) {
	var seeds []*kgo.Broker
	for _, n := range nodes {
		seeds = append(seeds, testbed.NewClient(f.T, n.Bootstrap, kgo.DialTLSConfig(f.ca.Client())).SeedBrokers()[0])
	}
	f.Await("the daemons agree on an address", func(c *assert.CollectT) {
		votes := map[string]int{}
		for _, seed := range seeds {
			resp, err := kmsg.NewPtrMetadataRequest().RequestWith(f.T.Context(), seed)
			require.NoError(c, err)
			for _, b := range resp.Brokers {
				if b.NodeID == broker {
					votes[fmt.Sprintf("%s:%d", b.Host, b.Port)]++
				}
			}
		}
		require.Len(c, votes, 1)
		for addr, n := range votes {
			require.Regexp(c, "^"+pattern+"$", addr)
			require.Len(c, nodes, n)
		}
	})
}

func (f *front) awaitNames() {
	f.awaitAddress(f.Daemons.Nodes, lowBroker, f.address(`b4-n\d`))
	f.awaitAddress(f.Daemons.Nodes, highBroker, f.address(`b100-n\d`))
}

func TestCheckThroughHAProxy(t *testing.T) {
	f := start(t)
	f.startHAProxy()
	out, err := f.asClient(exec.Command(testbed.Binary(), append([]string{"check"}, f.Daemons.Nodes[1].Args[1:]...)...)).CombinedOutput()
	require.NoError(t, err, "%s", out)
	for _, want := range []string{
		f.address("b100-n2") + " of broker 100 leads to the daemon", "Lanes: yes", "Views: yes", "Moving groups: yes", "Transactions: yes",
	} {
		require.Contains(t, string(out), want)
	}
}
