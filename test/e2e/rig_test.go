package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
)

// The tests run daemons as processes of package lab. This file only turns lab's errors into failures of the test.
//
// Any process may be paused for seconds at any moment. So a test awaits the state that its next line needs (lab.Await), retries the
// errors that clients retry, and asserts only what holds under any leader.

// groupFlags keep the delays and timeouts of groups out of the tests' way.
var groupFlags = []string{"--group.initial.rebalance.delay.ms", "0", "--offsets.commit.timeout.ms", fmt.Sprint(lab.Timeout.Milliseconds())}

// ports are those of one daemon: a bootstrap port, an HTTP port and n broker ports.
type ports struct {
	listen, http, first, last int
	brokers                   []int // from first to last
}

// freePorts reserves ports until the test ends: a daemon can be killed and started again on them.
func freePorts(t *testing.T, n int) ports {
	t.Helper()
	p, err := realkafka.ReservePorts(n + 2)
	require.NoError(t, err)
	t.Cleanup(p.Release)
	return ports{p.Numbers[0], p.Numbers[1], p.Numbers[2], p.Numbers[len(p.Numbers)-1], p.Numbers[2:]}
}

// freePort reserves one port until the test ends.
func freePort(t *testing.T) int { return freePorts(t, 1).listen }

func (p ports) args() []string {
	return append([]string{
		"--listen", fmt.Sprintf("127.0.0.1:%d", p.listen),
		"--http", fmt.Sprintf("127.0.0.1:%d", p.http),
		"--broker-ports", fmt.Sprintf("%d-%d", p.first, p.last),
		"--advertise-host", "127.0.0.1",
	}, groupFlags...)
}

// node is a daemon under test.
type node struct {
	*lab.Node
	t        *testing.T
	logStart int // where the log of the current process begins
}

func newNode(t *testing.T, args ...string) *node {
	t.Helper()
	return watch(t, lab.NewNodeForTest(t, program(t), args...))
}

// watch fails the test at its end if the daemon has reported a data race. A killed daemon has no exit code that would tell.
func watch(t *testing.T, n *lab.Node) *node {
	t.Cleanup(func() { assertNoRace(t, n.Log.String()) })
	return &node{Node: n, t: t}
}

// start runs a command line and waits for its BOOTSTRAP line.
func start(t *testing.T, args ...string) *node {
	t.Helper()
	return newNode(t, args...).launch().serving()
}

// startDev runs dev with an empty data directory on free ports.
func startDev(t *testing.T, flags ...string) *node {
	t.Helper()
	return start(t, slices.Concat([]string{"dev", "--data-dir", t.TempDir()}, freePorts(t, 1).args(), flags)...)
}

// serveBeside returns the command line of serve with an empty data directory on free ports.
func serveBeside(t *testing.T, kafka string, flags ...string) []string {
	t.Helper()
	return slices.Concat([]string{"serve", "--data-dir", t.TempDir(), "--kafka-brokers", kafka}, freePorts(t, 1).args(), flags)
}

// set changes flags for the next start; see [lab.WithFlags].
func (d *node) set(pairs ...string) { d.SetArgs(lab.WithFlags(d.Args, pairs...)) }

func (d *node) launch(changes ...func(*exec.Cmd)) *node {
	d.t.Helper()
	d.logStart = len(d.Log.String())
	require.NoError(d.t, d.Launch(changes...))
	return d
}

func (d *node) serving() *node {
	d.t.Helper()
	require.NoError(d.t, d.Daemon().Serving(d.t.Context()))
	return d
}

func (d *node) stdout() string { return d.Daemon().Stdout() }
func (d *node) stderr() string { return d.Log.String()[d.logStart:] }

func (d *node) signal(sig syscall.Signal) {
	d.t.Helper()
	require.NoError(d.t, d.Daemon().Signal(sig))
}

// terminate sends SIGTERM and returns the exit code.
func (d *node) terminate() int {
	d.t.Helper()
	d.signal(syscall.SIGTERM)
	return d.exit()
}

func (d *node) exit() int {
	d.t.Helper()
	code, err := d.Daemon().ExitCode(testContext(d.t))
	require.NoError(d.t, err)
	return code
}

// failed requires that the daemon ends by itself, without having served, with exit code 1 and one sentence that has the words.
func (d *node) failed(words ...string) {
	d.t.Helper()
	require.Equal(d.t, exitFailed, d.exit())
	require.Empty(d.t, d.stdout())
	last := d.Log.Tail(1)
	require.True(d.t, strings.HasPrefix(last, "coordinatord: "), last)
	for _, w := range words {
		require.Contains(d.t, last, w)
	}
}

func failsWith(t *testing.T, args []string, words ...string) {
	t.Helper()
	newNode(t, args...).launch().failed(words...)
}

func (d *node) get(path string) (status int, body string) {
	d.t.Helper()
	status, text, err := d.Get(d.t.Context(), path)
	require.NoError(d.t, err)
	return status, string(text)
}

// getJSON waits for a response with status 200, and decodes it. Requests for groups get 503 during an election.
func getJSON[T any](d *node, path string) (v T) {
	d.t.Helper()
	lab.Await(d.t, func(a *lab.Attempt) {
		status, body := d.get(path)
		require.Equal(a, http.StatusOK, status, body)
		require.NoError(d.t, json.Unmarshal([]byte(body), &v))
	})
	return v
}

func (d *node) group(name string) httpapi.Group {
	d.t.Helper()
	return getJSON[httpapi.Group](d, httpapi.GroupPath(name))
}

// awaitEmpty waits until the members of a group have left.
func (d *node) awaitEmpty(group string) {
	d.t.Helper()
	lab.Await(d.t, func(a *lab.Attempt) { require.Equal(a, "Empty", d.group(group).State) })
}

// logged waits until the log of the current process has a match, and returns its last group. The log is written asynchronously.
func (d *node) logged(pattern string) string {
	d.t.Helper()
	line := regexp.MustCompile(pattern)
	var m []string
	lab.Until(d.t, func() bool { m = line.FindStringSubmatch(d.stderr()); return m != nil }, pattern)
	return m[len(m)-1]
}

// upstreamOf reads the address of a broker of dev's fake Kafka from its log.
func upstreamOf(d *node) string {
	d.t.Helper()
	return d.logged(`"upstream": "([^"]+)"`)
}
