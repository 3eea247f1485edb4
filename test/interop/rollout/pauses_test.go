package rollout

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// pauseLimit bounds the longest pause of a takeover or a return, as a multiple of that of a rolling deploy on Kafka.
const pauseLimit = 3.0

// defaultHeartbeat is the interval of timed classic members. They learn of a hand-over by a heartbeat, while a deploy on Kafka needs none
// for static members, and may hit one by luck. So a shorter control is reported as measured, but fails no row.
const defaultHeartbeat = 3 * time.Second

func TestPauses(t *testing.T) {
	var rows []row
	for _, app := range applications() {
		app.timed = true
		r := row{story: "pause", app: app, play: comparePauses}
		switch {
		case app.transactional:
		case app.static && app.library == java:
			// Its pauses include the start of a JVM, which takes up to five times as long once the other rows have begun.
			t.Run("alone", func(t *testing.T) { runRows(t, oneBroker, []row{r}) })
		default:
			rows = append(rows, r)
		}
	}
	runRows(t, oneBroker, rows)
}

func comparePauses(d *deployment) {
	pause := func(deploy func()) time.Duration {
		since := testbed.Now()
		deploy()
		return d.longestPause(since)
	}
	d.begin(kafka)
	control := pause(func() { d.roll(kafka) })
	d.figures = append(d.figures, fmt.Sprint("pause on Kafka ", control))
	compare := func(name string, got time.Duration) {
		ratio := got.Seconds() / control.Seconds()
		d.figures = append(d.figures, fmt.Sprintf("%s %v (%.1f ×)", name, got, ratio))
		assert.LessOrEqual(d.T, got.Seconds()/max(control, defaultHeartbeat).Seconds(), pauseLimit, "the pause %s", name)
	}
	compare("to the daemon", pause(d.rollToDaemon))
	compare("back", pause(func() { d.roll(kafka) }))
}
