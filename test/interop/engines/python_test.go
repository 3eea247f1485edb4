package engines

import (
	"fmt"
)

var quix = engine{"quix", scriptOf("quix.py"), []scenario{
	{"listed-view", quixOnView},
	{"exactly-once", quixExactlyOnce},
}}

var registry = engine{"registry", scriptOf("registry.py"), []scenario{
	{"view", registryOnView},
}}

// startQuix starts an instance with an empty directory, so that it restores the counts of its partitions from the changelog.
func (r *row) startQuix(args ...string) *process {
	r.t.Helper()
	return r.startProcess(r.args(append(args, "dir="+r.t.TempDir()))...)
}

// A second instance joins, and the first one leaves.
func quixOnView(r *row) {
	r.onView("--listed")
	stop, first := r.flow(), r.startQuix()
	r.awaitProgress()
	second := r.startQuix()
	r.awaitMembers(2)
	r.awaitProgress()
	r.stop(first)
	r.awaitProgress()
	stop()
	r.awaitAll()
	r.awaitNoLag(r.job)
	r.stop(second)
	r.judge(exactlyOnce, factor)
}

// The instance and the daemon are killed.
func quixExactlyOnce(r *row) {
	r.onView("--listed")
	output := "output=" + r.output()
	stop, first := r.flow(), r.startQuix(output)
	r.awaitProgress()
	r.kill(first)
	r.crashDaemon()
	second := r.startQuix(output)
	r.awaitProgress()
	stop()
	r.awaitAll()
	r.stop(second)
	r.judge(exactlyOnce, factor)
}

// awaitMembers waits until the job's group is stable with so many members.
func (r *row) awaitMembers(n int) {
	r.t.Helper()
	admin := r.DaemonAdmin()
	r.await(fmt.Sprint("the group has ", n, " members"), func() bool {
		groups, err := admin.DescribeGroups(r.t.Context(), r.job)
		return err == nil && groups[r.job].State == "Stable" && len(groups[r.job].Members) == n
	})
}

// The script produces the records itself, since only it knows the schema's id.
func registryOnView(r *row) {
	const rounds = 2
	r.onView()
	r.rounds(rounds, keys)
	r.startProcess(r.args([]string{fmt.Sprint("keys=", keys), fmt.Sprint("rounds=", rounds)})...)
	r.awaitAll()
	r.judge(exactlyOnce, factor)
}
