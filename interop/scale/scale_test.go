package scale

import (
	"testing"

	"github.com/coordinatord/coordinatord/interop/testbed"
)

// One instance of a count with a repartition topic goes from 2 to 4 to 8 tasks.
func TestCount(t *testing.T) {
	t.Parallel()
	clients := []client{streamsProtocol, classic, classic39}
	t.Run("stopped", func(t *testing.T) {
		forEach(t, clients, func(t *testing.T, c client) {
			a := newRow(t, count, testbed.Options{}).application("count", c).run(1)
			a.stop()
			a.scale(2)
			a.scale(4)
			a.start(1)
			a.runsWith(8)
			a.ends()
		})
	})
	t.Run("running", func(t *testing.T) {
		forEach(t, clients, func(t *testing.T, c client) {
			a := newRow(t, count, testbed.Options{}).application("count", c).run(1)
			a.grows(2)
			a.grows(4)
			a.ends()
		})
	})
}
