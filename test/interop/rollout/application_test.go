package rollout

import (
	"cmp"
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/pods"
)

// Libraries and protocols.
const (
	java       = "java"
	librdkafka = "librdkafka"
	franz      = "franz"
	streams    = "streams"

	eager       = "eager"
	cooperative = "cooperative"
	consumer    = "consumer" // KIP-848
)

var (
	drivers   = map[string]string{java: pods.Java, librdkafka: pods.Librdkafka, franz: pods.Franz, streams: "kafka-streams-4.4"}
	libraries = []string{java, librdkafka, franz}
	protocols = []string{eager, cooperative, consumer}
)

// A consumer commits seldom and resets to the log's end. So a lost commit at a revocation repeats records, and a lost offset skips them.
const (
	handlerTime    = 100 * time.Millisecond
	commitInterval = 5 * time.Second
	sessionTimeout = 20 * time.Second
)

// An application is a driver of ../drivers with its settings.
type application struct {
	library, protocol string
	static            bool
	earliest          bool // it resets to the log's start
	transactional     bool // it copies its input to a topic, which is judged instead of its handler calls
	// timed means that it keeps up with its input, so that a gap is a pause, and that it has the default heartbeat and session.
	timed bool
}

func (a application) String() string {
	name := a.library + "-" + a.protocol
	if a.static {
		name += "-static"
	}
	if a.transactional {
		name += "-transactions"
	}
	return name
}

type podCommand func(*deployment, *pods.Pod) *exec.Cmd

func (a application) install(t *testing.T) podCommand {
	if a.transactional {
		transform := pods.InstallTransform(t, drivers[a.library])
		return func(d *deployment, p *pods.Pod) *exec.Cmd {
			return transform(d.bootstrap(p.Side), d.Topic, d.outputTopic(), d.group, p.Name)
		}
	}
	client := pods.Driver(t, drivers[a.library], a.protocol)
	return func(d *deployment, p *pods.Pod) *exec.Cmd {
		cmd := client.Command(d.bootstrap(p.Side), d.Topic, d.group, member.DefaultID, p.Instance)
		cmd.Env = append(cmd.Env, a.environment()...)
		if a.library == streams {
			cmd.Env = append(cmd.Env, "INTEROP_STATE="+d.T.TempDir())
		}
		if d.Mutual != nil {
			cmd.Env = append(cmd.Env, member.CAVariable+"="+d.Mutual.File, member.KeyPairVariable+"="+d.Mutual.Users[podUser].Both, member.UserVariable+"=", member.PasswordVariable+"=")
		} else if d.authority != nil {
			cmd.Env = append(cmd.Env, member.CAVariable+"="+d.authority.File, member.UserVariable+"="+podUser, member.PasswordVariable+"="+podUser)
		}
		return cmd
	}
}

func (a application) environment() []string {
	// librdkafka's batches may span a rebalance.
	maxPoll := cmp.Or(map[string]int{librdkafka: 1}[a.library], 3)
	settings := fmt.Sprint("max.poll.interval.ms=300000,max.poll.records=", maxPoll)
	if !a.earliest {
		settings += ",auto.offset.reset=latest"
	}
	switch {
	case a.protocol == consumer && a.library == franz: // while idle, it finds another daemon only by a refresh; see docs/reference/clients.md
		settings += ",metadata.max.age.ms=15000"
	case a.protocol == consumer:
	case a.timed:
		settings += fmt.Sprint(",heartbeat.interval.ms=", defaultHeartbeat.Milliseconds(), ",session.timeout.ms=45000")
	default:
		settings += fmt.Sprint(",heartbeat.interval.ms=1000,session.timeout.ms=", sessionTimeout.Milliseconds())
	}
	env := []string{"INTEROP_SETTINGS=" + settings, fmt.Sprint("INTEROP_COMMIT_MS=", commitInterval.Milliseconds())}
	if !a.timed {
		env = append(env, fmt.Sprint("INTEROP_HANDLER_MS=", handlerTime.Milliseconds()))
	}
	return env
}
