package lag

import (
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

func TestLagBesideASlowBroker(t *testing.T) {
	proxy := testbed.StartProxy(t)
	kafka := testbed.StartKafka(t, realkafka.Options{Listeners: []realkafka.Listener{proxy.Listener}})
	r := startRig(t, testbed.Options{Kafka: kafka, Via: proxy.Listener.Advertised})
	commit(t, r.DaemonAdmin(), r.GroupID("g"), r.Topic, 0)
	for _, delay := range []time.Duration{1200 * time.Millisecond, 3 * time.Second} {
		proxy.SetDelay(delay)
		r.write(r.Direct, 100, cycle(100))
		r.awaitPolled(r.End, r.GroupID("g"))
		r.awaitLag(r.GroupID("g"), r.End, false)
	}
	proxy.SetDelay(0)
}
