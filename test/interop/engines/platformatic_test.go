package engines

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var platformatic = engine{"platformatic", startPlatformatic, []scenario{
	{"committed", platformaticCommitted},
	{"latest", platformaticLatest},
}}

// The library caches Metadata, and throws if it is assigned a partition that is not in the cache.
func platformaticCommitted(r *row) {
	r.onLanes(r.job)
	f := r.startFleet("mode=committed")
	stop := r.flow()
	for n := 2; n <= 4; n++ {
		f.scale(n)
		f.awaitWork()
	}
	f.scale(1)
	r.awaitMerge()
	stop()
	f.finish(atLeastOnce, 5)
	r.assertFewRepeats()
}

// In its default mode the library ignores its commits, so it skips or repeats records at a rebalance on Kafka too. The row requires
// that it stays whole, gets no record from before its start, and misses none once the group is stable.
func platformaticLatest(r *row) {
	r.onLanes(r.job)
	r.write(20)
	f := r.startFleet()
	for _, n := range []int{4, 1} {
		stop := r.flow()
		f.scale(n)
		r.awaitWithheld(r.job, n, "commit")
		r.awaitMembers(n)
		r.awaitProgress()
		stop()
		r.assertNeverSplit()
		for _, d := range r.ledger.Since(0) {
			require.Greater(r.t, d.Number, 20, "an old record")
		}
		r.t.Logf("on the way to %d members: %+v", n, r.ledger.Tally())
		r.startAfresh()
		r.write(10)
		r.awaitAll()
		assert.Zero(r.t, r.checkLanes(r.job).Split)
	}
	f.finish(exactlyOnce, 1)
}

func startPlatformatic(t *testing.T) *program {
	cache, err := realkafka.CacheDir()
	require.NoError(t, err)
	source, dir := filepath.Join("testdata", "platformatic"), filepath.Join(cache, "engines", "platformatic")
	lock, err := os.ReadFile(filepath.Join(source, "package-lock.json"))
	require.NoError(t, err)
	require.NoError(t, realkafka.Once(t.Context(), dir, string(lock), func() error {
		if err := install(t, "cp", filepath.Join(source, "package.json"), filepath.Join(source, "package-lock.json"), dir); err != nil {
			return err
		}
		return install(t, "npm", "ci", "--prefix", dir, "--no-audit", "--no-fund", "--ignore-scripts")
	}))
	return &program{command: []string{"node", filepath.Join(source, "consumer.js"), dir}}
}

func install(t *testing.T, name string, args ...string) error {
	if out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", name, err, out)
	}
	return nil
}
