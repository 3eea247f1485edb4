package stuck

import (
	"slices"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestRate runs apart from the table, whose rows would disturb it.
func TestRate(t *testing.T) {
	const handler = "INTEROP_HANDLER_MS=1"
	runRows(t, []row{
		{story: "rate", play: rate, app: app(franz, "", 1, 1, handler)},
		{story: "rate", play: rate, app: app(java, "", 1, 1, handler)},
		{story: "rate", play: rate, app: app(librdkafka, "", 4, 1, handler)},
	})
}

// rate has two groups work off the same backlogs at the same time. One has 50 other keys parked.
func rate(d *deployment) {
	const parked, runs, firstKey, keysPerRun = 50, 5, 1000, 4000
	control := d.otherGroup()
	control.eventually("lanes", "enable", control.group)
	control.scale(d.app.members)
	d.begin()
	keys := d.moreKeys(parked)
	d.rest()
	d.scale(0) // so that no command waits for a rebalance
	for _, key := range keys {
		d.must(d.byKey("park", key)...)
	}
	d.moreKeys(parked)
	d.scale(d.app.members)
	d.awaitMembers()
	control.awaitMembers()
	d.awaitFlow(keys...)

	var ratios []float64
	for range runs {
		var records []*kgo.Record
		for i := range keysPerRun * d.app.members {
			records = append(records, d.good(keyOf(firstKey+i%keysPerRun)))
		}
		backlog := d.write(records...)
		ratios = append(ratios, d.rateOf(backlog)/control.rateOf(backlog))
	}
	slices.Sort(ratios)
	d.figure("rate with %d parked keys: %.2f of %.2f", parked, ratios[runs/2], ratios)
	assert.GreaterOrEqual(d.T, ratios[runs/2], 0.9)
	d.must(d.keys("retry", "--all")...)
}

// rateOf returns records a second, from the write of the latest records to the last handler call.
func (d *deployment) rateOf(backlog []*entry) float64 {
	d.await("the backlog is gone", func(a *lab.Attempt) {
		left := len(d.unhandled(backlog))
		assert.Zero(a, left, "records are left")
	})
	d.mu.Lock()
	defer d.mu.Unlock()
	return 1e6 * float64(len(backlog)) / float64(d.calls[len(d.calls)-1].Time-backlog[0].sent)
}
