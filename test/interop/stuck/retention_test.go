package stuck

import (
	"slices"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// In these rows retention passes the parked key of a stopped group, which then reads whole partitions and resets to the log end.
func TestWaysBackAfterRetention(t *testing.T) {
	mirrors := func(_ *testing.T, _ *deployment, o *testbed.Options) {
		o.Args = append([]string{"--mirror-offsets", "--mirror-interval=200ms"}, o.Args...)
	}
	runRows(t, []row{
		{story: "back-trimmed-disable", app: cheap, play: trimmedBack(func(d *deployment, _ int64) {
			d.must("lanes", "disable", d.group, "--force")
		})},
		{story: "back-trimmed-export", app: cheap, play: trimmedBack(func(d *deployment, _ int64) {
			d.bootstrap = d.Kafka.Bootstrap()
			d.must("groups", "export", "--to", d.bootstrap, "--group", d.group, "--execute", "--force")
		})},
		{story: "back-trimmed-unused-export", app: cheap, play: trimmedBack(func(d *deployment, logStart int64) {
			d.must("groups", "export", "--to", d.Kafka.Bootstrap(), "--group", d.group, "--execute", "--force")
			waiting := d.waiting(badKey)
			next := waiting[slices.IndexFunc(waiting, func(e *entry) bool { return e.Offset >= logStart })]
			d.setFate(optional, next)
			d.DeleteRecords(next.Offset + 1)
			d.must("lanes", "disable", d.group, "--force")
		})},
		{story: "back-trimmed-mirror", app: cheap, prepare: mirrors, play: trimmedBack(func(d *deployment, logStart int64) {
			d.bootstrap = d.Kafka.Bootstrap()
			d.await("Kafka's offset is the log start", func(a *lab.Attempt) {
				offsets, err := d.Admin().FetchOffsets(d.T.Context(), d.group)
				require.NoError(a, err)
				require.Equal(a, logStart, offsets[d.Topic][0].At)
			})
		})},
	})
}

func trimmedBack(goBack func(d *deployment, logStart int64)) func(*deployment) {
	return func(d *deployment) {
		d.begin()
		d.parkBad()
		d.rest(badKey)
		d.scale(0)
		d.awaitMembers()
		waiting := d.waiting(badKey)
		d.setFate(optional, waiting[:2]...)
		d.write(d.round()...)
		logStart := waiting[1].Offset + 1
		d.DeleteRecords(logStart)
		d.rewind(func() { goBack(d, logStart) })
		d.app.env = []string{resetToLatest}
		d.app.fault = ""
		d.scale(1)
		d.awaitFlow()
	}
}
