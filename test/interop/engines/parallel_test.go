package engines

import (
	"os"
	"path/filepath"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Parallel Consumer commits the offset of its oldest unprocessed record, and notes the processed ones above it in the commit's metadata.
var parallel = engine{"parallel", driverOf("Parallel"), []scenario{
	{"lanes", parallelOnLanes},
	{"retrying-key", parallelWithRetries},
}}

func parallelOnLanes(r *row) {
	r.onLanes(r.job)
	f := r.startFleet()
	stop := r.flow()
	f.scale(4)
	f.awaitWork()
	r.awaitProgress()
	f.scale(1)
	r.awaitMerge()
	stop()
	f.finish(atLeastOnce, 5)
	r.assertFewRepeats()
}

// A key retries while the group grows, and again while it shrinks.
func parallelWithRetries(r *row) {
	r.onLanes(r.job)
	f := r.startFleet()
	stop := r.flow()
	heal := r.failKey()
	f.scale(4)
	r.awaitWithheld(r.job, 4, "metadata")
	r.awaitProgress()
	heal()
	f.awaitWork()
	heal = r.failKey()
	f.scale(1)
	r.awaitMembers(1)
	r.awaitProgress()
	heal()
	r.awaitMerge()
	stop()
	f.finish(atLeastOnce, 5)
	r.assertFewRepeats()
}

// failKey makes k0 fail, and returns when the other keys are 60 rounds ahead, which is more than two commits.
func (r *row) failKey() (heal func()) {
	r.t.Helper()
	path := filepath.Join(r.dir, "failing")
	require.NoError(r.t, os.WriteFile(path, nil, 0o644))
	n := r.ledger.Len()
	r.await("the other keys go on", func() bool { return r.ledger.Len() >= n+60*keys })
	return func() { require.NoError(r.t, os.Remove(path)) }
}

// assertFewRepeats allows the round that is in flight at each of the six changes of membership, and at the merge.
func (r *row) assertFewRepeats() {
	r.t.Helper()
	assert.LessOrEqual(r.t, r.ledger.Tally().Repeated, 7*keys, "repeated")
}
