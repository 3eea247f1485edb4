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
		asks       bool
	}{{"streams", 1, false}, {"classic", 2, false}, {"classic", 1, true}} {
		name := fmt.Sprint(c.protocol, c.partitions)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &joinRun{orders: joinTable{partitions: c.partitions}, customers: joinTable{partitions: 1, whole: true, enveloped: true}, unjoined: true}
			r.pair = newPair(t, host, "later-"+name, setup{protocol: c.protocol, guarantee: "at_least_once", encoding: "string", stores: "InMemory"}, r)
			r.prepare()
			r.restartWithBacklog(7)
			r.Until("both have caught up", func() error { return errors.Join(r.subject.drained(), r.reference.drained()) })
			require.Empty(t, r.streamsScale(r.subject.id, 2, "--assume-earliest"))

			r.unjoined = false
			r.expectTasks(2)
			r.restartWithBacklog(12)
			flags := r.flagsAskedFor()
			require.Equal(t, c.asks, flags != nil, "it asks for %q", flags)
			if c.asks {
				require.Empty(t, r.streamsScale(r.subject.id, 2, flags...))
			}
			r.compare("in the second release")

			require.Empty(t, r.streamsScale(r.subject.id, 4, r.flags...))
			r.expectTasks(4)
			r.resume("at factor 4")
			r.finish()
		})
	}
}

// flagsAskedFor waits until the subject has tasks, or groups describe asks to keep its new sources. It returns those flags.
func (r *pair) flagsAskedFor() (flags []string) {
	r.Until("the release runs, or is told why not", func() error {
		out := r.describe(r.subject.id)
		if _, advice, asks := strings.Cut(out, "this release adds a foreign-key join"); asks {
			flags = keepFlags(advice)
		} else if len(r.subject.status().Assigned) == 0 {
			return errors.New(out)
		}
		return nil
	})
	return flags
}
