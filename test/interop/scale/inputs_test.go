package scale

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The inputs of a scaled application change.
func TestInputs(t *testing.T) {
	scaled := func(t *testing.T, c client) *application {
		a := newRow(t, count, testbed.Options{}).application("count", c).run(1)
		a.grows(4)
		a.catchesUp()
		return a
	}
	table(t, map[string]func(*testing.T, client){
		// Retention has passed each task's last record. A reset would end the application.
		"trimmed": func(t *testing.T, c client) {
			a := scaled(t, c)
			a.stop()
			deleted, err := a.Admin().DeleteRecords(t.Context(), a.EndOffsets(a.Topic).Offsets())
			require.NoError(t, errors.Join(err, deleted.Error()))
			a.load.resume()
			a.settings = append(a.settings, "auto.offset.reset=none")
			a.start(1)
			a.runsWith(8)
			a.ends()
		},
		// Keys go to other partitions than their state. Results of the keys that stay are right until the daemons notice.
		"grown": func(t *testing.T, c client) {
			a := scaled(t, c)
			grown, err := a.Admin().UpdatePartitions(t.Context(), partitions+1, a.Topic)
			require.NoError(t, errors.Join(err, grown.Error()))
			a.AwaitPartitions(a.Admin(), a.Topic, partitions+1)
			a.load.resume()
			a.halts()
		},
		"recreated": func(t *testing.T, c client) {
			a := scaled(t, c)
			a.DeleteTopic(a.Topic)
			a.Direct.PurgeTopicsFromClient(a.Topic)
			a.CreateTopic(a.Topic, testbed.Topic{Partitions: partitions})
			a.load.write(a.Producer(), a.load.rounds()+5) // beyond the old offsets
			a.halts()
		},
		// A later release joins a table, which needs the same factor.
		"added": func(t *testing.T, c client) {
			a := scaled(t, c)
			a.stop()
			a.load.addJoinedInputs()
			a.awaitEmpty()
			a.settings = append(a.settings, "extra=table")
			a.start(1)
			a.Until("the release waits", func() error {
				out := a.Must("groups", "describe", a.id)
				return unless(strings.Contains(out, "this release adds a join"), "%s", out)
			})
			a.scale(4)
			a.load.resume()
			a.runsWith(8)
			a.ends()
			require.Len(t, a.entries(a.id+"-names-changelog"), len(customers))
		},
	})
}

// halts waits until the only instance has failed or lost its tasks, without a wrong result.
func (a *application) halts() {
	a.T.Helper()
	a.Until("the application halts", func() error {
		a.judgeOutput()
		return unless(a.instances[1].failed() || len(a.instances[1].AskList("tasks")) == 0, "it has tasks")
	})
	a.stop()
	a.judgeToEnd()
}
