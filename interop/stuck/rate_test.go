package stuck

import (
	"slices"
	"testing"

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

// rate compares the time for equal backlogs, before and after 50 other keys are parked.
func rate(d *deployment) {
	const parked = 50
	d.begin()
	keys := d.moreKeys(parked)
	d.rest()
	before := d.medianRate()
	d.scale(0) // so that no command waits for a rebalance
	for _, key := range keys {
		d.must(d.byKey("park", key)...)
	}
	d.moreKeys(parked)
	d.scale(d.app.members)
	d.awaitMembers()
	d.awaitFlow(keys...)
	after := d.medianRate(keys...)
	d.figure("%.0f records/s, and %.0f with %d parked keys: %.2f", before, after, parked, after/before)
	assert.GreaterOrEqual(d.T, after/before, 0.9)
	d.must(d.keys("retry", "--all")...)
}

// medianRate returns records a second, from the write of a backlog to its last handler call.
func (d *deployment) medianRate(parked ...string) float64 {
	const runs, firstKey, keys = 3, 1000, 4000
	var rates []float64
	for range runs {
		var records []*kgo.Record
		for i := range keys * d.app.members {
			records = append(records, d.good(keyOf(firstKey+i%keys)))
		}
		begun := d.write(records...)[0].sent
		d.awaitHandled("the backlog is gone", parked...)
		d.mu.Lock()
		ended := d.calls[len(d.calls)-1].Time
		d.mu.Unlock()
		rates = append(rates, 1e6*float64(len(records))/float64(ended-begun))
	}
	slices.Sort(rates)
	return rates[runs/2]
}
