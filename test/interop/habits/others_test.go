package habits

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/IBM/sarama"
	"github.com/coordinatord/coordinatord/test/lab"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const noteStaleProducer = `must first refresh its metadata`

// unawareHabits are those of clients that take lanes for partitions like any others.
var unawareHabits = []row{
	{name: "reader of all partitions", short: true, app: librdkafka("plain"), play: besideReaders(kcatReaders)},
	{name: "reader of all partitions up to their ends", app: driver("aiokafka"), play: besideReaders(pythonReader), uncommitted: onePoll},
	{name: "reader of all partitions in a cluster", app: librdkafka("plain"), play: besideReaders(kcatReaders), partitions: 3, bed: threeOfEach},

	{name: "reads one partition at a time", app: boundedReader, play: oneOfTwoStops},
	{name: "reads one partition at a time, and is switched off", app: boundedReader, play: disableBesideUnreadLane},

	forwarding{app: pythonForwarder("confluent-kafka", "librdkafka")}.row("librdkafka", true),
	forwarding{app: pythonForwarder("confluent-kafka", "librdkafka-with-id"), named: true, late: true}.row("librdkafka with an id, by option", false),
	forwarding{app: pythonForwarder("confluent-kafka", "librdkafka"), late: true, bed: threeDaemons}.row("librdkafka in a cluster", false),
	forwarding{app: pythonForwarder("kafka-python", "kafka-python"), late: true}.row("kafka-python", false),
	forwarding{app: pythonForwarder("aiokafka", "aiokafka"), late: true}.row("aiokafka", false),
	forwarding{app: kafkaGoForwarder, late: true}.row("kafka-go", false),
	forwarding{app: kafkajsForwarder, late: true, remedy: restartMembers}.row("kafkajs", false),
	forwarding{app: saramaForwarder, late: true, remedy: restartMembers}.row("sarama", false),
	forwarding{app: franzForwarder, late: true, remedy: func(*group) {}, staysWhole: true}.row("franz-go from before", false),
	forwarding{app: franzForwarder, shownFirst: true}.row("franz-go", false),
}

func threeOfEach(t *testing.T) testbed.Options {
	o := kafkaOptions()
	o.Brokers = 3
	return testbed.Options{Kafka: testbed.StartKafka(t, o), Daemons: 3}
}

func threeDaemons(*testing.T) testbed.Options { return testbed.Options{Daemons: 3} }

// besideReaders has readers with the members' client id read all that they see of the split topic. Each must get every record once, and end.
func besideReaders(commands func(*group) [][]string) func(*group) {
	return func(g *group) { readAll(g, commands(g)) }
}

func kcatReaders(g *group) [][]string {
	fromStart := []string{"kcat", "-C", "-e", "-b", g.bootstrap, "-t", g.Topic, "-f", `%k %o\n`}
	return [][]string{fromStart, slices.Concat(fromStart, []string{"-o", "0"})} // the second lists no offsets
}

func pythonReader(g *group) [][]string {
	python := pods.Driver(g.T, "aiokafka", "").Command(g.bootstrap, g.Topic, g.name, member.DefaultID, "").Args[0]
	return [][]string{{python, "testdata/read_all.py", g.bootstrap, g.Topic}}
}

func readAll(g *group, readers [][]string) {
	g.begin()
	g.write(1000)
	g.scaleOut(4)
	g.stopFeed()
	var want []string
	for id := range g.expected() {
		want = append(want, fmt.Sprint(id.key, " ", id.offset))
	}
	slices.Sort(want)
	for _, reader := range readers {
		ctx, cancel := context.WithTimeout(g.T.Context(), *patience)
		var log bytes.Buffer
		cmd := exec.CommandContext(ctx, reader[0], reader[1:]...)
		cmd.Stderr = &log
		out, err := cmd.Output()
		cancel()
		require.NoError(g.T, err, "%s: %s", reader, &log)
		require.Equal(g.T, g.onLanes, strings.Contains(log.String(), g.Topic+" [100]"), "%s is shown lanes", reader)
		got := strings.Split(strings.TrimSpace(string(out)), "\n")
		slices.Sort(got)
		assert.True(g.T, slices.Equal(want, got), "%s has read %d of %d records", reader, len(got), len(want))
	}
	g.startFeed()
	g.awaitWork("")
	require.Empty(g.T, g.notes(g.T))
	g.scaleIn()
}

var boundedReader = script("confluent-kafka", "bounded.py", "bounded")

// leaveUnreadLane leaves one member with two lanes that are not level.
func leaveUnreadLane(g *group) {
	g.begin()
	g.scaleOut(2)
	g.resize(1)
	g.pass(3)
}

func oneOfTwoStops(g *group) {
	leaveUnreadLane(g)
	g.catchUp()
	g.awaitMerge()
	g.advance(2)
}

func disableBesideUnreadLane(g *group) {
	leaveUnreadLane(g)
	if g.onLanes {
		g.Command(g.T, "lanes", "disable", g.name, "--timeout", patience.String())
	}
	g.advance(2)
}

// forwarding is an application that sends each record to the same partition number of a dead-letter topic, and only logs a failure. Its
// producer has its library's default settings.
type forwarding struct {
	app   func(letters string) application
	named bool // the topic has no default name
	late  bool // lanes are switched on when the first producer has its metadata
	// shownFirst starts the first producer only when the topic is shown with the numbers.
	shownFirst bool
	// remedy follows the note that lanes wait for a producer; nil: they do not for long. staysWhole says that they go on waiting.
	remedy     func(*group)
	staysWhole bool
	bed        func(*testing.T) testbed.Options
}

func (f forwarding) row(name string, short bool) row {
	return row{
		name: "forwards by number with " + name, short: short, play: f.play, enablesLate: f.late, bed: f.bed, uncommitted: 5 * onePoll,
		app: func(m *instance) error { return f.app(f.topicOf(m.group))(m) },
	}
}

func (f forwarding) topicOf(g *group) string {
	if f.named {
		return "failed-" + g.Topic
	}
	return g.Topic + "-dlt"
}

func (f forwarding) play(g *group) {
	letters := f.topicOf(g)
	g.CreateTopic(letters, testbed.Topic{})
	if f.shownFirst {
		g.resize(1)
		g.awaitMembers()
		g.awaitBlanks(letters)
	}
	g.begin()
	if f.named {
		g.enableLanes("--dead-letter-topic", letters)
	} else if f.late {
		g.enableLanes()
	}
	if f.remedy != nil {
		g.resize(4)
		g.awaitMembers()
		g.awaitWork(noteStaleProducer)
		g.advance(3)
		f.remedy(g)
	}
	if !f.staysWhole {
		g.scaleOut(4)
	}
	g.stopFeed()
	g.catchUp()
	g.resize(0) // the producers flush
	arrived := map[string]bool{}
	for _, r := range g.readLog(letters) {
		arrived[string(r.Value)] = true
	}
	records := len(g.expected())
	require.Zero(g.T, records-len(arrived), "dead letters are lost, of %d", records)
}

// awaitBlanks waits until the daemon shows a dead-letter topic with more than its one partition. It asks as Java, for which no lane waits.
func (g *group) awaitBlanks(topic string) {
	if !g.onLanes {
		return
	}
	g.await("the dead-letter topic has the numbers of lanes", func(a *lab.Attempt) {
		client := testbed.NewClient(g.T, g.bootstrap, kgo.SoftwareNameAndVersion("apache-kafka-java", "4.4.0"), kgo.ClientID("producer-1"))
		defer client.Close()
		topics, err := kadm.NewClient(client).ListTopics(g.T.Context(), topic)
		require.NoError(a, err)
		require.Greater(a, len(topics[topic].Partitions), 1)
	})
}

func restartMembers(g *group) { g.resize(0) }

func pythonForwarder(client, library string) func(string) application {
	return func(letters string) application { return script(client, "dead_letters.py", library+"@"+letters) }
}

func kafkajsForwarder(letters string) application {
	return script("kafkajs", "dead_letters.js", letters)
}

// forward runs a member of franz-go that passes the offset of each record to another library's producer.
func (m *instance) forward(send func(number int32, values [][]byte) error) error {
	return m.consume(func(client *kgo.Client, records []*kgo.Record) error {
		values := map[int32][][]byte{}
		for _, r := range records {
			values[r.Partition] = append(values[r.Partition], fmt.Append(nil, r.Offset))
		}
		for number := range values {
			if err := send(number, values[number]); err != nil {
				m.T.Logf("instance %d of %s has lost dead letters for number %d: %v", m.id, m.name, number, err)
			}
		}
		return m.processAndCommit(client, records)
	})
}

func franzForwarder(letters string) application {
	return func(m *instance) error {
		producer, err := m.newClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		if err != nil {
			return err
		}
		defer producer.Close()
		return m.forward(func(number int32, values [][]byte) error {
			var records []*kgo.Record
			for _, value := range values {
				records = append(records, &kgo.Record{Topic: letters, Partition: number, Value: value})
			}
			return producer.ProduceSync(m.T.Context(), records...).FirstErr()
		})
	}
}

func saramaForwarder(letters string) application {
	return func(m *instance) error {
		config := sarama.NewConfig()
		config.Producer.Return.Successes = true
		config.Producer.RequiredAcks = sarama.WaitForAll
		config.Producer.Partitioner = sarama.NewManualPartitioner
		producer, err := sarama.NewSyncProducer([]string{m.bootstrap}, config)
		if err != nil {
			return err
		}
		defer producer.Close()
		return m.forward(func(number int32, values [][]byte) error {
			var messages []*sarama.ProducerMessage
			for _, value := range values {
				messages = append(messages, &sarama.ProducerMessage{Topic: letters, Partition: number, Value: sarama.ByteEncoder(value)})
			}
			err := producer.SendMessages(messages)
			if all, ok := errors.AsType[sarama.ProducerErrors](err); ok {
				return all[0]
			}
			return err
		})
	}
}

func kafkaGoForwarder(letters string) application {
	return func(m *instance) error {
		transport := new(kafkago.Transport)
		defer transport.CloseIdleConnections()
		writer := &kafkago.Writer{
			Addr: kafkago.TCP(m.bootstrap), Topic: letters, Transport: transport, RequiredAcks: kafkago.RequireAll, BatchTimeout: tick / 10,
			Balancer: kafkago.BalancerFunc(func(message kafkago.Message, _ ...int) int { return message.WriterData.(int) }),
		}
		defer writer.Close()
		return m.forward(func(number int32, values [][]byte) error {
			var messages []kafkago.Message
			for _, value := range values {
				messages = append(messages, kafkago.Message{Value: value, WriterData: int(number)})
			}
			return writer.WriteMessages(m.T.Context(), messages...)
		})
	}
}
