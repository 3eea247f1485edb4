package stuck

import (
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// skipBehindBatch skips a record in the middle of its key's batch. The application is never mended.
func skipBehindBatch(d *deployment) {
	d.begin()
	d.rest()
	d.must(d.byKey("park", badKey)...)
	d.awaitReleased()
	bad := d.write(d.good(badKey), d.good(badKey), d.bad(badKey), d.good(badKey))[2]
	d.setFate(forbidden, bad)
	d.startFeed()
	begun, topic := testbed.Now(), d.deadLetters()
	d.must(d.byOffset("skip", bad.Partition, bad.Offset, "--to", topic)...)
	d.figure("skipped after %.0f s", secondsSince(begun))
	d.awaitFlow()
	d.requireParked()
	require.Empty(d.T, d.lines("failed", begun))
	copies := d.read(topic)
	require.Len(d.T, copies, 1)
	require.Equal(d.T, bad.Value, copies[0].Value)
}

// skipBehindBad names the second of two bad records. The first is never committed, so both must stay.
func skipBehindBad(d *deployment) {
	d.begin()
	d.parkBad()
	second := d.write(d.bad(badKey))[0]
	d.refused("nothing was skipped.*stays parked", d.byOffset("skip", second.Partition, second.Offset, "--timeout", "15s")...)
	d.awaitReleased()
	d.awaitFlow(badKey)
	d.release(badKey)
}

func (d *deployment) awaitReleased() {
	d.T.Helper()
	d.await("no member has the parked key", func(a *lab.Attempt) {
		parked := d.parkedSlots(a)
		require.Len(a, parked, 1)
		require.False(a, parked[0].Revoking)
	})
}
