package topologies

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The customers of a later release have one partition, and keys in the envelope of Kafka Connect, which the application's serde drops.
func TestForeignKeyJoinsOfALaterRelease(t *testing.T) {
	host := startHost(t)
	for _, c := range []struct {
		protocol   string
		partitions int // of the orders
	}{{"streams", 1}, {"classic", 2}, {"classic", 1}} {
		name := fmt.Sprint(c.protocol, c.partitions)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &joinRun{orders: joinTable{partitions: c.partitions}, customers: joinTable{partitions: 1, whole: true, enveloped: true}, unjoined: true}
			r.pair = newPair(t, host, "later-"+name, setup{protocol: c.protocol, guarantee: "at_least_once", encoding: "string", stores: "InMemory"}, r)
			r.prepare()
			r.restartWithBacklog(7)
			r.Until("both have caught up", func() error { return errors.Join(r.subject.drained(), r.reference.drained()) })
			require.Empty(t, r.streamsScale(r.subject.id, 2, "--assume-earliest"))
			r.factor = 2

			r.unjoined = false
			r.expectTasks(2)
			r.restartWithBacklog(12)
			r.Until("the release is told why it waits", func() error {
				if out := r.describe(r.subject.id); !strings.Contains(out, "gets no tasks: this release adds") {
					return errors.New(out)
				}
				return nil
			})
			require.Empty(t, r.subject.status().Assigned)
			flags, refusal := r.checkRelease()
			require.Empty(t, refusal)
			require.Contains(t, flags, "--input="+r.topicOf("customers")+"=keep")
			r.compare("in the second release")

			require.Empty(t, r.streamsScale(r.subject.id, 4, r.flags...))
			r.expectTasks(4)
			r.resume("at factor 4")
			r.finish()
		})
	}
}
