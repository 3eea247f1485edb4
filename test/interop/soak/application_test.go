package soak

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/pods"
)

// Drivers and protocols.
const (
	java       = pods.Java
	librdkafka = pods.Librdkafka
	franz      = pods.Franz
	sarama     = "sarama"
	transform  = "transform" // copies its input to outputTopic, exactly once

	eager       = "eager"
	cooperative = "cooperative"
	consumer    = "consumer" // KIP-848
)

const (
	takenPrefix = "app-" // of the groups that the daemons coordinate
	handlerTime = 20 * time.Millisecond
	metadataAge = 15 * time.Second
)

// An application is a driver of ../drivers with its settings. All commit after each poll.
type application struct {
	name, driver, protocol, topic string

	origin    side // where it has its first pod
	static    bool
	latest    bool // it resets to the log's end, so that a lost offset skips records
	readsView bool
}

var applications = []application{
	{name: "app-franz-eager", driver: franz, protocol: eager, topic: narrowTopic, origin: kafka, latest: true},
	{name: "app-franz-consumer", driver: franz, protocol: consumer, topic: growingTopic, origin: daemon},
	{name: "app-franz-static", driver: franz, protocol: cooperative, topic: abortedTopic, origin: daemon, static: true},
	{name: "app-sarama", driver: sarama, protocol: eager, topic: narrowTopic, origin: daemon},
	{name: "app-librdkafka-cooperative", driver: librdkafka, protocol: cooperative, topic: narrowTopic, origin: kafka},
	{name: "app-librdkafka-consumer", driver: librdkafka, protocol: consumer, topic: wideTopic, origin: kafka, latest: true},
	{name: "app-java", driver: java, protocol: eager, topic: narrowTopic, origin: daemon},
	{name: "app-exactly-once", driver: transform, protocol: eager, topic: abortedTopic, origin: kafka},
	{name: "app-view", driver: franz, protocol: cooperative, topic: growingTopic, origin: daemon, readsView: true},
	{name: "stays-on-kafka", driver: franz, protocol: eager, topic: wideTopic, origin: kafka},
}

func (a application) exactlyOnce() bool { return a.driver == transform }

func (a application) staysOnKafka() bool { return !strings.HasPrefix(a.name, takenPrefix) }

// maxPods is low for Java, whose start costs the most.
func (a application) maxPods() int {
	if a.driver == java {
		return 2
	}
	return 4
}

func (a application) handlerTime() time.Duration {
	if a.driver == sarama {
		return 0 // its driver has none
	}
	return handlerTime
}

func (a application) settings() string {
	settings := fmt.Sprint("max.poll.interval.ms=60000,max.poll.records=20,metadata.max.age.ms=", metadataAge.Milliseconds())
	if a.driver == librdkafka { // Its batches may span a rebalance.
		settings = fmt.Sprint("max.poll.interval.ms=60000,max.poll.records=1,topic.metadata.refresh.interval.ms=", metadataAge.Milliseconds())
	}
	if a.protocol != consumer {
		settings += fmt.Sprint(",heartbeat.interval.ms=3000,session.timeout.ms=", sessionTimeout.Milliseconds())
	}
	if a.latest {
		settings += ",auto.offset.reset=latest"
	}
	return settings
}

// A podCommand returns the process of a pod.
type podCommand func(bootstrap string, topics []string, p *pods.Pod) *exec.Cmd

func (a application) install(t *testing.T) podCommand {
	if a.exactlyOnce() {
		command := pods.InstallTransform(t, franz)
		return func(bootstrap string, _ []string, p *pods.Pod) *exec.Cmd {
			return command(bootstrap, a.topic, outputTopic, a.name, p.Name)
		}
	}
	client := pods.Driver(t, a.driver, a.protocol)
	return func(bootstrap string, topics []string, p *pods.Pod) *exec.Cmd {
		cmd := client.Command(bootstrap, strings.Join(topics, ","), a.name, member.DefaultID, p.Instance)
		cmd.Args = append(cmd.Args, "--isolation", "read_committed")
		cmd.Env = append(cmd.Env, "INTEROP_SETTINGS="+a.settings(), fmt.Sprint("INTEROP_HANDLER_MS=", a.handlerTime().Milliseconds()))
		return cmd
	}
}
