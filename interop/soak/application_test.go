package soak

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/interop/member"
	"github.com/coordinatord/coordinatord/interop/suite"
)

// Drivers and protocols.
const (
	java       = "java-4.4"
	librdkafka = "confluent-kafka"
	franz      = "franz-go"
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

type drivers struct {
	clients   map[string]*suite.Client
	transform string
}

func installDrivers(t *testing.T) *drivers {
	d := &drivers{clients: map[string]*suite.Client{}, transform: filepath.Join(t.TempDir(), transform)}
	for _, name := range []string{java, librdkafka, franz, sarama} {
		d.clients[name] = &suite.Client{Name: name}
		require.NoError(t, suite.Install(t.Context(), []*suite.Client{d.clients[name]}))
	}
	out, err := exec.CommandContext(t.Context(), "go", "build", "-o", d.transform, "../drivers/transform").CombinedOutput()
	require.NoError(t, err, "%s", out)
	return d
}

func (d *drivers) command(a application, bootstrap string, topics []string, p *pod) *exec.Cmd {
	if a.exactlyOnce() {
		return exec.Command(d.transform, franz, bootstrap, a.topic, outputTopic, a.name, p.name)
	}
	client := *d.clients[a.driver]
	client.Variant = a.protocol
	cmd := client.Command(bootstrap, strings.Join(topics, ","), a.name, member.DefaultID, p.instance)
	cmd.Args = append(cmd.Args, "--isolation", "read_committed")
	cmd.Env = append(cmd.Env, "INTEROP_SETTINGS="+a.settings(), fmt.Sprint("INTEROP_HANDLER_MS=", a.handlerTime().Milliseconds()))
	return cmd
}
