package e2e

import (
	"encoding/json"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/coordinatord/coordinatord/internal/ops/attention"
	"github.com/coordinatord/coordinatord/test/lab"
)

// followAdvice awaits that status lists a problem, and returns the output of its next command in a shell.
func (d *node) followAdvice(problem attention.Problem) (output string) {
	d.t.Helper()
	lab.Await(d.t, func(a *lab.Attempt) {
		r := runCommand(d.t, []string{"COORDINATORD_HTTP=" + d.HTTP}, "status", "--output", "json")
		require.Equal(a, exitOK, r.code, r.stderr)
		var status struct{ Attention attention.List }
		require.NoError(a, json.Unmarshal([]byte(r.stdout), &status))
		next := make(map[attention.Problem]string)
		for _, item := range status.Attention.Items {
			next[item.Problem] = item.Next
		}
		require.Contains(a, next[problem], d.HTTP, r.stdout)
		shell := exec.Command("bash", "-c", `coordinatord() { "$0" "$@"; }; `+next[problem], program(d.t))
		shell.Env = []string{"GORACE=atexit_sleep_ms=0"}
		out, _ := shell.Output() // lanes check fails if it has findings
		require.NotEmpty(a, out, next[problem])
		output = string(out)
	})
	return output
}

func TestAttentionThroughAnyNode(t *testing.T) {
	t.Parallel()
	const group = "-it's $a\tgroup"
	c := newCluster(t, 3, 1, "--lag-interval", "200ms")
	kafka := sideAt(t, c.kafka.ListenAddrs()[0])
	kafka.withOrders("a", "b")
	c.start(1, 2, 3)
	first := c.node(1)
	first.awaitOutput("status", "^needs attention: no group$")
	first.awaitOutput("keys list", "^No key is parked")
	require.Contains(t, runCommand(t, nil, "keys", "list", "--bootstrap", kafka.addr).stderr, "Kafka itself")

	daemon := sideAt(t, first.Bootstrap)
	lab.Await(t, func(a *lab.Attempt) {
		require.NoError(a, daemon.CommitAllOffsets(testContext(t), group, kadm.OffsetsList{{Topic: "orders", LeaderEpoch: -1}}.Offsets()))
		for _, args := range [][]string{{"lanes", "enable"}, {"keys", "park", "--key", "a"}} {
			r := first.run(append(args, "--group", group)...)
			require.Equal(a, exitOK, r.code, r.stderr)
		}
	})
	for _, d := range c.nodes {
		d.awaitOutput("status", `^  \$'-it\S+': parked: the records of 1 key .*\n    coordinatord keys list --group \S+ --daemon=`+d.Bootstrap+"$")
		require.Regexp(t, `orders .*"a"`, d.followAdvice(attention.Parked))
		d.awaitOutput("keys list", `^group -it's .*\nTOPIC.*\norders .*"a"$`)
	}
	first.awaitOutput("keys list --topic dead --output json", `"groups": \[\]`)

	c.kafka.Close()
	first.awaitOutput("status", ": parked: ", "^  note: stalls .*are not known")
	c.node(2).signal(syscall.SIGKILL)
	c.node(3).signal(syscall.SIGKILL)
	r := first.awaitOutput("status --timeout 4s", "^ready: no", "^needs attention: not known\n  note: no leader is known")
	require.Equal(t, exitFailed, r.code)
}
