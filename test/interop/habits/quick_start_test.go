package habits

import (
	"bytes"
	"fmt"
	"os/exec"
	"sync"
	"testing"

	"github.com/IBM/sarama"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// With several brokers and daemons, a consumer reads Metadata on other connections, and at other daemons, than its group requests use.
func TestQuickStartInACluster(t *testing.T) {
	if testing.Short() {
		t.Skip("three brokers take too long; test/interop/producers has three daemons")
	}
	install(t)
	kafka := sync.OnceValue(func() *realkafka.Cluster {
		o := kafkaOptions()
		o.Brokers = 3
		return testbed.StartKafka(t, o)
	})
	for _, r := range []row{
		{name: "kcat", app: driver("kcat"), play: quickStart(kcatProducer)},
		{name: "librdkafka", app: librdkafka("plain"), play: quickStart(librdkafka("produce"))},
		{name: "kafkajs", app: kafkajs("plain"), play: quickStart(kafkajs("produce")), uncommitted: 2 * onePoll},
		{name: "franz-go", app: franz(), play: quickStart(franzProducer)},
		{name: "sarama", app: saramaConsumer(sarama.DefaultVersion), play: quickStart(saramaProducer)},
		{name: "automatic topic creation", app: librdkafka("auto-create"), play: quickStart(librdkafka("produce"))},
		{name: "one id of its own", app: kafkajs("plain@shop"), play: quickStart(kafkajs("produce@shop")), uncommitted: 2 * onePoll},
	} {
		r.bed = func(*testing.T) testbed.Options { return testbed.Options{Kafka: kafka(), Daemons: 3} }
		t.Run("cluster with "+r.name, r.run)
	}
}

// quickStart has four consumers beside a running producer, and a second producer that starts after the split.
func quickStart(producer application) func(*group) {
	return func(g *group) {
		early := g.startProducer("early", producer)
		g.begin()
		g.scaleOut(4)
		late := g.startProducer("late", producer)
		g.advance(3)
		g.awaitWork("")
		g.stopProducers(early, late)
		require.Empty(g.T, g.notes(g.T))
	}
}

// kcatProducer starts kcat for each burst, as the quick start does.
func kcatProducer(m *instance) error {
	return m.produce(func(records []*kgo.Record) error {
		var lines []byte
		for _, r := range records {
			lines = fmt.Appendf(lines, "%s:%s\n", r.Key, r.Value)
		}
		cmd := exec.CommandContext(m.T.Context(), "kcat", "-P", "-b", m.bootstrap, "-t", m.Topic, "-K:")
		cmd.Stdin = bytes.NewReader(lines)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}
