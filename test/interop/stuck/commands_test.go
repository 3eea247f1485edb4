package stuck

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A parkedKey is an element of the JSON of `keys list`, as a script would declare it.
type parkedKey struct {
	Topic, Key, Cause string
	Partition         int32
	Offset            int64
	Revoking          bool
	KeyHex            string `json:"key_hex"`
	Waiting           int    `json:"waiting_records"`
	Lost              int    `json:"lost_records"`
}

func (d *deployment) run(args ...string) (stdout string, err error) { return d.runOn(d.Bed, args...) }

// runOn runs a command with a bed's login. The error includes all output.
func (d *deployment) runOn(bed *testbed.Bed, args ...string) (stdout string, err error) {
	d.Step("$ %s", strings.Join(args, " "))
	var stderr strings.Builder
	cmd := bed.Cmd(args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	d.Note("command", "exit %d\n%s%s", cmd.ProcessState.ExitCode(), out, &stderr)
	if err != nil {
		err = fmt.Errorf("%v: %w: %s%s", args, err, out, &stderr)
	}
	return string(out), err
}

func (d *deployment) must(args ...string) string {
	d.T.Helper()
	out, err := d.run(args...)
	require.NoError(d.T, err)
	return out
}

// eventually repeats a command. The daemons of a new cluster may not have announced their features yet.
func (d *deployment) eventually(args ...string) {
	d.T.Helper()
	d.await("the command succeeds", func(a *lab.Attempt) {
		_, err := d.run(args...)
		require.NoError(a, err)
	})
}

// refused requires that a command exits 1, and that its output matches a regular expression.
func (d *deployment) refused(message string, args ...string) {
	d.T.Helper()
	d.refusedOn(d.Bed, message, args...)
}

func (d *deployment) refusedOn(bed *testbed.Bed, message string, args ...string) {
	d.T.Helper()
	out, err := d.runOn(bed, args...)
	var exit *exec.ExitError
	require.ErrorAs(d.T, err, &exit, "%v: %s", args, out)
	require.Equal(d.T, 1, exit.ExitCode(), "%v", err)
	require.Regexp(d.T, message, strings.TrimPrefix(err.Error(), fmt.Sprint(args)))
}

// keys returns the arguments of a subcommand of `keys`.
func (d *deployment) keys(verb string, flags ...string) []string {
	return slices.Concat([]string{"keys", verb, "--group", d.group}, flags)
}

func (d *deployment) byKey(verb, key string, flags ...string) []string {
	return append(d.keys(verb, "--topic", d.Topic, "--key", key), flags...)
}

func (d *deployment) byOffset(verb string, partition int32, offset int64, flags ...string) []string {
	return append(d.keys(verb, "--topic", d.Topic, "--partition", fmt.Sprint(partition), "--offset", fmt.Sprint(offset)), flags...)
}

func (d *deployment) list(t require.TestingT) []parkedKey {
	out, err := d.run(d.keys("list", "--output", "json")...)
	require.NoError(t, err)
	var listed struct{ Keys []parkedKey }
	require.NoError(t, json.Unmarshal([]byte(out), &listed))
	return listed.Keys
}

// parkedSlots is cheaper than list, and has no keys.
func (d *deployment) parkedSlots(t require.TestingT) []parkedKey {
	var g struct{ Parked []parkedKey }
	d.Get(t, httpapi.GroupPath(d.group), &g)
	return g.Parked
}

// awaitRevoked waits until the parks have taken effect. Until then a healthy member goes on with the key.
func (d *deployment) awaitRevoked() {
	d.T.Helper()
	d.await("the parked keys are revoked", func(a *lab.Attempt) {
		for _, k := range d.parkedSlots(a) {
			require.False(a, k.Revoking)
		}
	})
}

// requireParked requires that exactly these keys are parked.
func (d *deployment) requireParked(keys ...string) {
	d.T.Helper()
	var listed []string
	for _, k := range d.list(d.T) {
		if k.Topic == d.Topic {
			listed = append(listed, k.Key)
		}
	}
	require.ElementsMatch(d.T, keys, listed, "the parked keys")
}

// parkBad brings about an incident, and parks its key. The bad record is the first that waits, and the feed is stopped.
func (d *deployment) parkBad() *entry {
	d.T.Helper()
	d.rest()
	bad, _ := d.poison(d.bad(badKey), goodBefore)
	d.must(d.byKey("park", badKey)...)
	d.awaitFlow(badKey)
	d.awaitFlow(badKey)
	return bad
}

// release mends the application, requires that the keys are still parked, and retries them.
func (d *deployment) release(keys ...string) {
	d.T.Helper()
	var waiting []*entry
	for _, key := range keys {
		waiting = append(waiting, d.waiting(key)...)
	}
	d.mend()
	d.awaitFlow(keys...)
	d.requireParked(keys...)
	require.Len(d.T, d.unhandled(waiting), len(waiting), "parked records were delivered")
	for _, key := range keys {
		d.must(d.byKey("retry", key)...)
	}
	d.awaitFlow()
	d.requireParked()
}

// awaitWhole waits until the lanes of all partitions have merged.
func (d *deployment) awaitWhole() {
	d.T.Helper()
	d.await("the partitions are whole", func(a *lab.Attempt) { require.Zero(a, d.lanes(a), "lanes") })
}

func (d *deployment) lanes(t require.TestingT) (n int) {
	if shared := d.describe(t).Shared; shared != nil {
		for _, p := range shared.Partitions {
			n += len(slices.DeleteFunc(p.Ranges, func(r httpapi.Range) bool { return r.Lane == 0 }))
		}
	}
	return n
}
