package scale

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

func (a *application) undoArgs(flags ...string) []string {
	return append([]string{"streams", "undo", a.id, "--to", a.Kafka.Bootstrap()}, flags...)
}

// Each application ends with its id and its old disk, and with one task for each partition.
func TestUndo(t *testing.T) {
	merge := func(topology *topology, settings ...string) func(*testing.T, client) {
		return func(t *testing.T, c client) {
			a := newRow(t, topology, testbed.Options{}).application(topology.name, c, append(settings, steady)...).run(1)
			a.grows(2)
			a.refuses("members", a.undoArgs()...)
			a.catchesUp()
			a.stop()
			a.awaitEmpty()
			a.scale(4)
			a.load.write(a.Producer(), 3)
			a.Must(a.undoArgs()...)
			a.Daemons.Kill()
			a.goesOn(partitions, "bootstrap.servers="+a.Kafka.Bootstrap())
		}
	}
	table(t, map[string]func(*testing.T, client){
		"shop":          merge(shop),
		"at least once": merge(count, "processing.guarantee=at_least_once"),
		// The command is killed once the undo can only be finished. Until it runs again, the application starts at neither address.
		"rewind": func(t *testing.T, c client) {
			a := newRow(t, count, testbed.Options{}).application("count", c, steady).run(1)
			a.grows(4)
			a.stop()
			a.awaitEmpty()
			a.judgeToEnd()
			command := exec.Command(testbed.Binary(), a.undoArgs("--rewind", "--bootstrap", a.Daemons.Bootstrap())...)
			undo := testbed.StartStepper(t, "streams undo", command, a.note)
			require.True(t, undo.RunUntil(*patience, func() bool { return strings.Contains(undo.Printed, "phase: undoing") }), undo.Printed)
			undo.Kill()
			atDaemon := a.settings
			a.settings = append(a.settings, "bootstrap.servers="+a.Kafka.Bootstrap())
			atKafka := a.start(2)
			a.Until("the instance at Kafka has failed", func() error { return unless(atKafka.failed(), "it is %s", atKafka.AskList("state")) })
			atKafka.kill()
			a.refuses("undo is not finished", a.scaleArgs(8)...)

			a.Must(a.undoArgs("--rewind")...)
			a.judge.repeatable, a.judge.seen = a.judge.seen, map[result]bool{}
			a.settings = atDaemon
			a.load.pause() // it has run throughout, and goesOn resumes it
			a.goesOn(partitions)
			require.NotEmpty(t, a.judge.repeatable, "results from before the scaling were written again")
		},
		// The input grows while the application is stopped. Its state follows the keys.
		"growth": func(t *testing.T, c client) {
			a := newRow(t, count, testbed.Options{}).application("count", c, steady).run(1)
			a.grows(2)
			a.catchesUp()
			a.stop()
			a.awaitEmpty()
			_, err := a.Admin().UpdatePartitions(t.Context(), partitions+1, a.Topic)
			require.NoError(t, err)
			a.Until("the input has grown", func() error { return unless(len(a.EndOffsets(a.Topic)[a.Topic]) == partitions+1, "it has not") })
			a.load.write(a.Producer(), 3)
			a.Must(a.undoArgs()...)
			a.settings = append(a.settings, "bootstrap.servers="+a.Kafka.Bootstrap())
			a.start(1)
			a.ends()
		},
	})
}
