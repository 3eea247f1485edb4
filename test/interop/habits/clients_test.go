package habits

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// install runs before the rows, where a download would count as a stall.
func install(t *testing.T) {
	for _, name := range []string{pods.Java, "kcat", pods.Librdkafka, "aiokafka", "kafka-python", "kafkajs", "kafka-go"} {
		pods.Driver(t, name, "")
	}
}

// driver runs a well-behaved consumer of package suite.
func driver(name string) application {
	clientID := member.DefaultID
	if name == "kcat" {
		clientID = "rdkafka"
	}
	return func(m *instance) error {
		return m.runProcess(pods.Driver(m.T, name, "").Command(m.bootstrap, m.Topic, m.name, clientID, ""))
	}
}

// script runs a program of testdata with the interpreter and the packages of a driver.
func script(client, file, habit string) application {
	return func(m *instance) error {
		cmd := pods.Driver(m.T, client, "").Command(m.bootstrap, m.Topic, m.name, member.DefaultID, "")
		cmd.Args = []string{cmd.Args[0], "testdata/" + file, habit, m.bootstrap, m.Topic, m.name, m.dir}
		return m.runProcess(cmd)
	}
}

func librdkafka(habit string) application { return script("confluent-kafka", "rdkafka.py", habit) }
func kafkajs(habit string) application    { return script("kafkajs", "habits.js", habit) }

func (m *instance) runProcess(cmd *exec.Cmd) error {
	cmd.Stdout = testbed.Lines(func(text []byte) {
		var line member.Line
		if err := json.Unmarshal(text, &line); err != nil {
			m.T.Errorf("%s has printed %q", m.name, text)
		}
		switch line.Event {
		case "record":
			id := recordID{topicKey{line.Topic, *cmp.Or(line.Key, new(""))}, line.Offset}
			m.add(call{id, m.id, line.Partition, cmp.Or(line.Time, time.Now().UnixMicro())})
		case "acknowledged":
			m.handled.Store(line.Offset)
		case "out-of-range":
			m.outOfRange.Store(true)
		case "ready":
			m.readyAt.Store(line.Offset)
		}
	})
	p := testbed.StartProcess(m.T, fmt.Sprint(m.name, "-", m.id), cmd)
	select {
	case <-p.Done():
		return p.Err()
	case <-m.ctx.Done():
		ctx, cancel := context.WithTimeout(m.T.Context(), *patience)
		defer cancel()
		return p.Stop(ctx)
	}
}

// mixed gives each instance the next of several applications.
func mixed(apps ...application) application {
	return func(m *instance) error { return apps[m.id%len(apps)](m) }
}

func saramaConsumer(version sarama.KafkaVersion) application {
	return func(m *instance) error {
		config := sarama.NewConfig()
		config.Version = version
		config.Consumer.Offsets.Initial = sarama.OffsetOldest
		config.Consumer.Group.Heartbeat.Interval = heartbeat
		config.Consumer.Group.Session.Timeout = 45 * time.Second
		consumer, err := sarama.NewConsumerGroup([]string{m.bootstrap}, m.name, config)
		if err != nil {
			return err
		}
		defer consumer.Close()
		for ; m.ctx.Err() == nil; lab.Pause(m.ctx, testbed.Interval) {
			if err := consumer.Consume(m.ctx, []string{m.Topic}, saramaHandler{m}); err != nil {
				m.T.Logf("instance %d of %s: %v", m.id, m.name, err)
			}
		}
		return nil
	}
}

type saramaHandler struct{ *instance }

func (saramaHandler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaHandler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (h saramaHandler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for r := range claim.Messages() {
		h.process(&kgo.Record{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Key: r.Key})
		session.MarkMessage(r, "")
	}
	return nil
}
