package habits

import (
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// produce sends a burst each second, except during an outage. A value is the producer's name and a sequence number. The producers of
// testdata do the same.
func (m *instance) produce(send func([]*kgo.Record) error) error {
	for ; m.ctx.Err() == nil; lab.Pause(m.ctx, time.Second) {
		if m.inOutage() {
			continue
		}
		var records []*kgo.Record
		for i := range int64(burst) {
			records = append(records, &kgo.Record{Topic: m.Topic, Key: fmt.Append(nil, "k", i), Value: fmt.Append(nil, m.name, ":", m.handled.Load()+i)})
		}
		if err := send(records); err != nil {
			return err
		}
		m.handled.Add(burst)
	}
	return nil
}

func franzProducer(m *instance) error {
	client, err := m.newClient(kgo.MetadataMaxAge(metadataAge))
	if err != nil {
		return err
	}
	defer client.Close()
	return m.produce(func(records []*kgo.Record) error { return client.ProduceSync(m.T.Context(), records...).FirstErr() })
}

func saramaProducer(m *instance) error {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Producer.RequiredAcks = sarama.WaitForAll // or its last records may lie above the high watermark when the log is read
	config.Net.MaxOpenRequests = 1
	producer, err := sarama.NewSyncProducer([]string{m.bootstrap}, config)
	if err != nil {
		return err
	}
	defer producer.Close()
	return m.produce(func(records []*kgo.Record) error {
		var messages []*sarama.ProducerMessage
		for _, r := range records {
			messages = append(messages, &sarama.ProducerMessage{Topic: r.Topic, Key: sarama.ByteEncoder(r.Key), Value: sarama.ByteEncoder(r.Value)})
		}
		return producer.SendMessages(messages)
	})
}

func (s *side) startProducer(name string, app application) *instance {
	g := s.newGroup(name, app)
	g.resize(1)
	g.members[0].awaitBursts()
	return g.members[0]
}

func (m *instance) awaitBursts() {
	want := m.handled.Load() + 2*burst
	m.await(m.name+" has produced", func(a *lab.Attempt) { require.GreaterOrEqual(a, m.handled.Load(), want) })
}

// stopProducers requires that the partition has the records of each producer once, in the order of sending.
func (s *side) stopProducers(producers ...*instance) {
	for _, p := range producers {
		p.awaitBursts()
		p.resize(0)
	}
	log := s.readLog(s.Topic)
	s.expect(log)
	for _, p := range producers {
		var stored int64
		for _, r := range log {
			if sequence, ok := strings.CutPrefix(string(r.Value), p.name+":"); ok {
				require.Equal(s.T, fmt.Sprint(stored), sequence, "%s is out of order at offset %d", p.name, r.Offset)
				stored++
			}
		}
		require.GreaterOrEqual(s.T, stored, p.handled.Load(), "acknowledged records of %s are missing", p.name)
	}
}

// besideProducers starts one producer before the group, and one after the split.
func besideProducers(app application) func(*group) {
	return func(g *group) {
		early := g.startProducer("early", app)
		g.begin()
		g.scaleOut(4)
		late := g.startProducer("late", app)
		g.scaleIn()
		g.stopProducers(early, late)
	}
}

func (s *side) startThreeProducers() []*instance {
	return []*instance{s.startProducer("franz", franzProducer), s.startProducer("sarama", saramaProducer), s.startProducer("rdkafka", librdkafka("produce"))}
}

func producersAfterSplit(g *group) {
	g.begin()
	g.scaleOut(4)
	producers := g.startThreeProducers()
	g.scaleIn()
	g.stopProducers(producers...)
}

// idleProducers has producers that start during a split, and idle while the group is stopped and the scope ends.
func idleProducers(endScope func(*group)) func(*group) {
	return func(g *group) {
		g.restartDaemon((*lab.Node).Backup)
		g.begin()
		g.scaleOut(4)
		producers := g.startThreeProducers()
		g.beginOutage()
		g.scaleIn()
		g.stopFeed()
		g.resize(0)
		endScope(g)
		lab.Pause(g.T.Context(), 2*metadataAge)
		g.endOutage()
		g.stopProducers(producers...)
		g.resize(1)
	}
}

func outlastScope(g *group) { lab.Pause(g.T.Context(), 16*time.Minute) }

// afterKcat is a newcomer's first try. kcat drops a record that arrives while it stops, so the feed rests meanwhile.
func afterKcat(g *group) {
	cmd := exec.CommandContext(g.T.Context(), "kcat", "-P", "-b", g.bootstrap, "-t", g.Topic, "-K:")
	cmd.Stdin = strings.NewReader("k0:hello\n")
	out, err := cmd.CombinedOutput()
	require.NoError(g.T, err, "%s", out)
	g.expect(g.readLog(g.Topic))
	g.begin()
	g.scaleOut(4)
	g.stopFeed()
	g.catchUp()
	g.resize(1)
	g.startFeed()
	g.scaleIn()
}

func requeue(g *group) {
	cycle(g)
	g.stopFeed()
	g.catchUp()
	log := g.readLog(g.Topic)
	g.expect(log)
	var failed, requeued int
	for _, r := range log {
		if string(r.Value) == "again" {
			requeued++
		} else if r.Offset%20 == 0 {
			failed++
		}
	}
	require.GreaterOrEqual(g.T, requeued, failed)
}

// deadLetters names the topics to which an application sends each record of failingKey, under the record's own partition number.
type deadLetters func(*group) []string

func springTopics(g *group) []string {
	return []string{"error." + g.Topic + "." + g.name, g.Topic + "-dlt", g.Topic + ".DLT"}
}

func customTopic(g *group) []string { return []string{"failed-" + g.Topic} }

// run has the client ids of Java. Like its producer, it waits a while for a partition that it does not know.
func (topics deadLetters) run(m *instance) error {
	java := kgo.SoftwareNameAndVersion("apache-kafka-java", "4.4.0")
	producer, err := m.newClient(java, kgo.ClientID("producer-1"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(tick))
	if err != nil {
		return err
	}
	defer producer.Close()
	send := func(topic string, r *kgo.Record) (err error) {
		for range 60 {
			err = producer.ProduceSync(m.T.Context(), &kgo.Record{Topic: topic, Partition: r.Partition, Value: fmt.Append(nil, r.Offset)}).FirstErr()
			if err == nil {
				return nil
			}
			producer.ForceMetadataRefresh()
			lab.Pause(m.T.Context(), tick)
		}
		return fmt.Errorf("a dead letter for %s is lost: %w", topic, err)
	}
	return m.consume(func(client *kgo.Client, records []*kgo.Record) error {
		for _, r := range records {
			if string(r.Key) != failingKey {
				continue
			}
			for _, topic := range topics(m.group) {
				if err := send(topic, r); err != nil {
					return err
				}
			}
		}
		return m.processAndCommit(client, records)
	}, java, kgo.ClientID("consumer-"+m.name+"-1"))
}

func (topics deadLetters) play(g *group) {
	for _, topic := range topics(g) {
		g.CreateTopic(topic, testbed.Topic{})
	}
	if g.row.enablesLate {
		g.enableLanes("--dead-letter-topic", topics(g)[0])
	}
	cycle(g)
	g.stopFeed()
	g.catchUp()
	for _, topic := range topics(g) {
		arrived := map[string]bool{}
		for _, r := range g.readLog(topic) {
			arrived[string(r.Value)] = true
		}
		for id := range g.expected() {
			require.Equal(g.T, id.key == failingKey, arrived[fmt.Sprint(id.offset)], "the dead letter of offset %d in %s", id.offset, topic)
		}
	}
}
