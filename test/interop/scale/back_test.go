package scale

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

func TestBack(t *testing.T) {
	table(t, map[string]func(*testing.T, client){
		// The application runs on plain Kafka with its id and its disk, on inputs that have grown.
		"export": func(t *testing.T, c client) {
			a := newRow(t, shop, testbed.Options{}).application("shop", c, steady).run(1)
			a.grows(4)
			export := []string{"streams", "export", a.id, "--to", a.Kafka.Bootstrap()}
			a.refuses("member", export...)
			a.catchesUp()
			a.stop()
			a.awaitEmpty()
			a.Must(export...)
			a.Daemons.Kill()
			a.goesOn(8, "bootstrap.servers="+a.Kafka.Bootstrap())
		},
		// A new id has one task for each partition again. It finds the records that were written meanwhile.
		"move": func(t *testing.T, c client) {
			a := newRow(t, shop, testbed.Options{}).application("shop", c).run(1)
			a.grows(2)
			a.grows(4)
			a.catchesUp()
			a.stop()
			a.load.write(a.Producer(), 3)
			a.awaitEmpty()
			move := []string{"views", "move", "--streams", "--group", a.id, "--application-id", a.id + "2"}
			for _, input := range []string{"", "-payments", "-names"} {
				move = append(move, "--to", a.Topic+input)
			}
			a.Must(append(move, a.declarations()...)...)
			a.id += "2"
			a.goesOn(partitions)
		},
		// Kafka gets no offsets of virtual partitions, and an instance that is started there processes nothing.
		"mirror": func(t *testing.T, c client) {
			a := newRow(t, count, testbed.Options{Args: []string{"--mirror-offsets"}}).application("count", c).run(1)
			atKafka := func() kadm.OffsetResponses {
				offsets, _ := a.Admin().FetchOffsets(t.Context(), a.id) // there may be no such group
				return offsets
			}
			a.await("is mirrored", func() error { return unless(len(atKafka()) > 0, "Kafka has no offsets") })
			a.grows(4)
			before := atKafka()
			a.completes(a.load.rounds() + 10)
			a.ends()
			a.awaitEmpty()
			a.refuses("scaled", "groups", "export", "--group", a.id, "--to", a.Kafka.Bootstrap(), "--execute")
			require.Equal(t, before, atKafka())
			rounds := a.load.rounds()
			a.settings = append(a.settings, "bootstrap.servers="+a.Kafka.Bootstrap())
			a.start(1)
			a.load.resume()
			a.staysDown(rounds)
		},
	})
}

// awaitEmpty waits until the sessions of stopped instances have ended.
func (a *application) awaitEmpty() {
	a.T.Helper()
	a.await("has no members", a.isEmpty(a.id))
}

// goesOn starts an instance and the load, and ends the application after its open windows have closed.
func (a *application) goesOn(tasks int, settings ...string) {
	a.T.Helper()
	a.settings = append(a.settings, settings...)
	a.start(1)
	a.load.resume()
	a.runsWith(tasks)
	a.completes(a.load.rounds() + 10)
	a.ends()
}
