package e2e

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/mover"
)

// TestAnApplicationMovesWithItsState: it has another id then, and nothing of the old one has changed.
func TestAnApplicationMovesWithItsState(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1,names:2")
	run := func(args ...string) result {
		return runCommand(t, nil, append([]string{"views", "move", "--bootstrap", d.Bootstrap}, args...)...)
	}
	move := func(args ...string) result {
		return run(append([]string{"--group", "app", "--to", "orders.x4"}, args...)...)
	}
	r := runCommand(t, nil, "views", "create", "orders.x4", "--of", "orders", "--factor", "4", "--bootstrap", d.Bootstrap)
	require.Equal(t, exitOK, r.code, r.stderr)
	admin := adminClient(t, d.Bootstrap)
	_, err := admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": new("compact")}, "app-counts-changelog")
	require.NoError(t, err)
	produce(t, d.Bootstrap, "orders", 0, 30)
	produce(t, d.Bootstrap, "app-counts-changelog", 0, 17)
	offsets := kadm.Offsets{}
	offsets.AddOffset("orders", 0, 17, -1)
	offsets.AddOffset("names", 1, 5, -1)
	require.NoError(t, admin.CommitAllOffsets(t.Context(), "app", offsets))

	r = move("--streams", "--application-id", "app-2", "--dry-run")
	require.Equal(t, exitOK, r.code, r.stderr)
	require.Contains(t, r.stdout, "app-2-counts-changelog")
	details, err := admin.ListTopics(t.Context())
	require.NoError(t, err)
	require.False(t, details.Has("app-2-counts-changelog"))

	r = move("--streams", "--application-id", "app-2", "--output", "json")
	require.Equal(t, exitOK, r.code, r.stderr)
	var report relocationReport
	require.NoError(t, json.Unmarshal([]byte(r.stdout), &report))
	require.Equal(t, []applicationTopic{{"app-counts-changelog", "app-2-counts-changelog", 4, 17, mover.KeyValue, nil}}, report.Topics)
	moved, err := admin.FetchOffsets(t.Context(), "app-2")
	require.NoError(t, err)
	require.Equal(t, "names 1 5, orders.x4 0 17, orders.x4 1 17, orders.x4 2 17, orders.x4 3 17", committedText(moved))
	old, err := admin.FetchOffsets(t.Context(), "app")
	require.NoError(t, err)
	require.Equal(t, "names 1 5, orders 0 17", committedText(old))

	r = move("--streams")
	require.Equal(t, exitOK, r.code, r.stderr)
	require.Contains(t, r.stdout, "Start the application with application.id=app.orders.x4 on orders.x4")

	// Back to fewer partitions: only from one place.
	ahead := kadm.Offsets{}
	ahead.AddOffset("orders.x4", 2, 30, -1)
	require.NoError(t, admin.CommitAllOffsets(t.Context(), "app-2", ahead))
	back := []string{"--group", "app-2", "--to", "orders", "--streams"}
	r = run(back...)
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "again, which would count twice: pause the producers, let the application catch up")
	for v := range int32(4) {
		ahead.AddOffset("orders.x4", v, 30, -1)
	}
	require.NoError(t, admin.CommitAllOffsets(t.Context(), "app-2", ahead))
	r = run(back...)
	require.Equal(t, exitOK, r.code, r.stderr)
	moved, err = admin.FetchOffsets(t.Context(), "app-2.orders")
	require.NoError(t, err)
	require.Equal(t, "names 1 5, orders 0 30", committedText(moved))

	// All inputs at once.
	r = runCommand(t, nil, "views", "create", "names.x2", "--of", "names", "--factor", "2", "--bootstrap", d.Bootstrap)
	require.Equal(t, exitOK, r.code, r.stderr)
	r = run("--group", "app-2.orders", "--to", "orders.x4", "--to", "names.x2")
	require.Equal(t, exitOK, r.code, r.stderr)
	require.Contains(t, r.stdout, "app-2.orders resumes in orders.x4 and names.x2 from its offsets in orders and names.")
	moved, err = admin.FetchOffsets(t.Context(), "app-2.orders")
	require.NoError(t, err)
	require.Equal(t, "names.x2 1 5, names.x2 3 5, orders.x4 0 30, orders.x4 1 30, orders.x4 2 30, orders.x4 3 30", committedText(moved))

	for _, tc := range []struct {
		args []string
		code int
		says string
	}{
		{[]string{"--streams", "--application-id", "app-2"}, exitFailed, "cannot move the state of app: the group app-2 has offsets already: choose another id"},
		{[]string{"--streams", "--application-id", "app"}, exitUsage, "the application needs another id than app"},
		{[]string{"--streams", "--application-id", "a b"}, exitUsage, `"a b" is not a valid id`},
		{[]string{"--application-id", "app-2"}, exitUsage, "--application-id is for --streams"},
		{[]string{"--store", "counts=window"}, exitUsage, "are for --streams"},
		{[]string{"--streams", "--store", "counts"}, exitUsage, `--store: "counts" is not NAME=KIND with one of the kinds keep, key-value, outer-join, program, session, subscriptions, suppressed-window, window`},
		{[]string{"--streams", "--repartition", "a=window"}, exitUsage, "one of the kinds keep, resize"},
		{[]string{"--streams", "--store", "a=window", "--store", "a=keep"}, exitUsage, `"a" has two kinds`},
		{[]string{"--store-key", "counts=owner"}, exitUsage, "are for --streams"},
		{[]string{"--streams", "--store-key", "counts"}, exitUsage, "the program is missing"},
		{[]string{"--streams", "--store-key", "=owner"}, exitUsage, "the name is missing"},
		{[]string{"--streams", "--store-key", "a=owner 'x"}, exitUsage, "a quote is not closed"},
		{[]string{"--streams", "--store-key", "a=one", "--store-key", "a=other"}, exitUsage, `"a" has two programs`},
		{[]string{"--streams", "--store-key", "a=owner", "--store", "a=window"}, exitUsage, "declares it a window store"},
	} {
		r := move(tc.args...)
		require.Equal(t, tc.code, r.code, tc.args)
		require.Contains(t, r.stderr, tc.says)
	}
}

// TestAMoveAsksForWhatItCannotTell: the input has expired, so that nothing shows how the stores are keyed.
func TestAMoveAsksForWhatItCannotTell(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1,app-counts-changelog:1,app-by-name-repartition:1")
	r := runCommand(t, nil, "views", "create", "orders.x4", "--of", "orders", "--factor", "4", "--bootstrap", d.Bootstrap)
	require.Equal(t, exitOK, r.code, r.stderr)
	old := &kgo.Record{Topic: "app-counts-changelog", Key: []byte("a\x1b[2J"), Timestamp: time.Now().AddDate(-1, 0, 0)}
	require.NoError(t, kafkaClient(t, d.Bootstrap).ProduceSync(t.Context(), old).FirstErr())
	offsets := kadm.Offsets{}
	offsets.AddOffset("orders", 0, 0, -1)
	require.NoError(t, adminClient(t, d.Bootstrap).CommitAllOffsets(t.Context(), "app", offsets))
	move := func(args ...string) result {
		return runCommand(t, nil, append([]string{"views", "move", "--bootstrap", d.Bootstrap, "--group", "app", "--to", "orders.x4", "--streams"}, args...)...)
	}

	r = move("--dry-run")
	require.Equal(t, exitFailed, r.code)
	for _, says := range []string{"cannot tell how the store counts is keyed", `"a\x1b[2J"`, "--store counts=key-value", "--repartition by-name=resize"} {
		require.Contains(t, r.stderr, says)
	}
	r = move("--store", "counts=key-value", "--repartition", "by-name=resize")
	require.Equal(t, exitOK, r.code, r.stderr)
	require.Regexp(t, `app.orders.x4-counts-changelog +4 +1 +key-value`, r.stdout)
	require.Contains(t, r.stdout, "app.orders.x4-counts-changelog gets retention.ms=")
}
