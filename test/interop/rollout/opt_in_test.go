package rollout

import (
	"context"
	"syscall"
	"testing"

	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

func TestOptIn(t *testing.T) {
	var rows []row
	for _, app := range []application{
		plain(java, cooperative),
		plain(librdkafka, eager),
		plain(librdkafka, cooperative),
		plain(librdkafka, consumer),
		{library: java, protocol: consumer, static: true},
	} {
		rows = append(rows, row{story: "opt-in", app: app, args: []string{"--coordinate-groups=other"}, play: optIn})
	}
	runRows(t, oneBroker, rows)
}

// optIn enables lanes for a group that passes through. A frozen pod makes the daemon abandon the first takeover.
func optIn(d *deployment) {
	d.begin(daemon)
	d.awaitHome(kafka)
	ctx, cancel := context.WithTimeout(d.T.Context(), *patience)
	defer cancel()
	entered := d.watchPhase(ctx, home.TakingOver)
	d.Command(d.T, "lanes", "enable", d.group, testbed.OrderByKey)
	require.NoError(d.T, <-entered)
	frozen, other := d.pods.Running[0], d.pods.Running[1]
	require.NoError(d.T, frozen.Signal(syscall.SIGSTOP))
	end := d.outage("a pod is frozen")
	// A pod that has revoked before it froze does not hold up the takeover.
	d.await("the other pod has revoked", func(a *lab.Attempt) {
		for _, t := range d.held() {
			require.NotSame(a, other, t.pod)
		}
	})
	before := other.Work()
	d.await("the other pod works again", func(a *lab.Attempt) { require.Greater(a, other.Work(), before) })
	require.NoError(d.T, frozen.Signal(syscall.SIGCONT))
	d.awaitWork()
	end()
	d.awaitHome(daemon)
	d.awaitWork()
}
