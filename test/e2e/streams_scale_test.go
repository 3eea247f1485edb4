package e2e

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAnApplicationIsScaledMovedAndForgotten(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1", noInitialDelay)
	run := func(code int, line string) result {
		t.Helper()
		r := runCommand(t, nil, append(strings.Fields(line), "--bootstrap", d.Bootstrap)...)
		require.Equal(t, code, r.code, "%s: %s", line, r.stderr)
		return r
	}
	for _, line := range []string{"scale --factor 2", "scale g", "scale g --factor 1025", "scale a/b --factor 2", "scale g --factor 2 --client-id=", "export g"} {
		run(exitUsage, "streams "+line)
	}
	require.Regexp(t, "knows no Kafka Streams application.*wait until groups list shows it as Empty", run(exitFailed, "streams scale g --factor 4").stderr)
	thread := newStreamThread(t, d.Bootstrap, "a", "orders")
	thread.await(1, 0, 0)
	thread.leave()
	produce(t, d.Bootstrap, "g-counts-changelog", 0, 17)
	r := run(exitFailed, "streams scale g --factor 4")
	require.Regexp(t, `counts +refused +17`, r.stdout)
	require.Contains(t, r.stderr, "--store counts=key-value")
	require.Contains(t, r.stdout, "coordinatord streams scale g --bootstrap="+d.Bootstrap+" --factor=4 --store=counts=key-value\n")

	produce(t, d.Bootstrap, "orders", 0, 30)
	admin, offsets := adminClient(t, d.Bootstrap), kadm.Offsets{}
	offsets.AddOffset("orders", 0, 17, -1)
	require.NoError(t, admin.CommitAllOffsets(t.Context(), "g", offsets))
	require.Regexp(t, `(?s)counts +key-value +17 .*for each instance: 4,.*Backup for streams undo --rewind: .*streams end-retention g.*stream time.*Lasting effects.*Expected pause.* --factor=4\n$`,
		run(exitOK, "streams scale g --factor 4 --dry-run").stdout)
	r = run(exitOK, "streams scale g --factor 4 --output json")
	require.Regexp(t, `(?s)phase: copying.*phase: draining.*phase: cut.*phase: copied.*phase: shown.*phase: open\n$`, r.stderr)
	var report scaleReport
	require.NoError(t, json.Unmarshal([]byte(r.stdout), &report))
	require.Positive(t, report.Stores[0].Tombstones)
	require.Equal(t, "g has the factor 4 already.\n", run(exitOK, "streams scale g --factor 4 --client-id till").stdout)

	join := &kmsg.JoinGroupRequest{Group: "g", SessionTimeoutMillis: 10_000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "stream"}}}
	_, err := join.RequestWith(testContext(t), seed{kafkaClient(t, d.Bootstrap)})
	require.NoError(t, err)
	d.awaitOutput("status", `^  g: tasks.withheld: refused \S+ ago: .* is outside the scope`)

	require.Contains(t, run(exitFailed, "views move --group g --to orders").stderr, "is scaled in place")
	require.Regexp(t, `h-counts-changelog +1 +17 `, run(exitOK, "views move --group g --to orders --streams --application-id h").stdout)
	require.Contains(t, run(exitFailed, "streams forget g").stderr, "delete the state")
	_, err = admin.DeleteTopic(t.Context(), "g-counts-changelog")
	require.NoError(t, err)
	require.Contains(t, run(exitOK, "streams forget g").stdout, "one task for each partition again")
	require.Contains(t, run(exitOK, "streams forget g").stdout, "is not scaled")
}
