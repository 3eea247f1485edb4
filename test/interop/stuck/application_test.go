package stuck

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/pods"
)

// Libraries.
const (
	java          = "java"
	spring        = "spring"
	librdkafka    = "librdkafka"
	franz         = "franz"
	sarama        = "sarama"
	kafkajs       = "kafkajs"
	aiokafka      = "aiokafka"
	worker        = "worker"
	transactional = "transactional" // franz-go, which copies its input to a topic; that is judged instead of its handler calls
)

var driverNames = map[string]string{
	java: pods.Java, spring: "spring-kafka", librdkafka: pods.Librdkafka, franz: pods.Franz, sarama: "sarama", kafkajs: "kafkajs",
	aiokafka: "aiokafka", worker: "go-worker",
}

// An application is a driver of ../drivers with its fault and its size.
type application struct {
	library    string
	variant    string // of the driver
	fault      member.Fault
	members    int
	partitions int32
	static     bool
	env        []string
}

// app takes a library, or LIBRARY-VARIANT.
func app(driver string, fault member.Fault, members int, partitions int32, env ...string) application {
	library, variant, _ := strings.Cut(driver, "-")
	return application{library: library, variant: variant, fault: fault, members: members, partitions: partitions, env: env}
}

func (a application) String() string {
	parts := []string{a.library, a.variant, string(a.fault), fmt.Sprint(a.members, "on", a.partitions)}
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "-")
}

func (a application) printsCommits() bool {
	return !slices.Contains([]string{spring, sarama, worker}, a.library)
}

// startTime staggers the rows. Many JVMs that start at once starve the others until sessions expire.
func (a application) startTime() time.Duration {
	if a.library == java || a.library == spring {
		return time.Duration(a.members) * 2 * time.Second
	}
	return 500 * time.Millisecond
}

// A podCommand returns the process of a pod. It may be called from any goroutine.
type podCommand func(*pod) *exec.Cmd

func (a application) install(t *testing.T) podCommand {
	if a.library == transactional {
		return installTransform(t)
	}
	client := pods.Driver(t, driverNames[a.library], a.variant)
	return func(p *pod) *exec.Cmd {
		id, instance := member.DefaultID, ""
		if a.library == worker {
			id = p.name
		}
		if a.static {
			instance = p.name
		}
		return client.Command(p.bootstrap, p.subscription, p.group, id, instance)
	}
}

func installTransform(t *testing.T) podCommand {
	transform := pods.InstallTransform(t, pods.Franz)
	return func(p *pod) *exec.Cmd {
		cmd := transform(p.bootstrap, p.subscription, outputOf(p.subscription), p.group, p.name)
		cmd.Stdin = strings.NewReader(strings.Repeat("\n", 10_000)) // each line lets one transaction end
		return cmd
	}
}

func outputOf(topic string) string { return topic + "-output" }
