package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// rangeMember is a range member with a connection of its own.
type rangeMember struct {
	*load.RangeMember
	t    *testing.T
	conn *load.Conn
}

func joinRange(t *testing.T, d *node, group, topic string, workers ...string) *rangeMember {
	t.Helper()
	m := &rangeMember{load.NewRangeMember(group, topic, workers...), t, dial(t, d.Bootstrap)}
	require.NoError(t, m.Join(m.conn))
	return m
}

// told waits until a heartbeat says that the member has something to give or to get, and joins again.
func (m *rangeMember) told() {
	m.t.Helper()
	lab.Until(m.t, func() bool {
		code, err := m.Heartbeat(m.conn)
		require.NoError(m.t, err)
		require.Contains(m.t, []int16{0, kerr.RebalanceInProgress.Code}, code)
		return code != 0
	})
	require.NoError(m.t, m.Join(m.conn))
}

// quiet is a heartbeat that finds nothing to do.
func (m *rangeMember) quiet() {
	m.t.Helper()
	code, err := m.Heartbeat(m.conn)
	require.NoError(m.t, err)
	require.Zero(m.t, code)
}

// vanish lets the member's session expire. Only this last request asks for a short session, which cannot end earlier by accident.
func (m *rangeMember) vanish() {
	m.t.Helper()
	m.Session = 100 * time.Millisecond
	resp, err := m.conn.Request(m.JoinRequest())
	require.NoError(m.t, err)
	require.Zero(m.t, resp.(*kmsg.JoinGroupResponse).ErrorCode)
}

func (m *rangeMember) commitAll(topic string, offset int64) {
	m.t.Helper()
	require.NoError(m.t, m.CommitAll(m.conn, topic, 0, offset))
}

const allSlots = uint64(1) << 32

// Two range members share the one partition of a topic: one joins, then the other; half of the slots moves with a release;
// both commit; one of them vanishes, and the other gets what it had, from where it had committed.
func TestRangeMembersShareAPartition(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "t:1", "--group.keyrange.rebalance.pause.ms", "100", "--group.min.session.timeout.ms", "100")
	produce(t, d.Bootstrap, "t", 0, 100)
	a := joinRange(t, d, "g", "t", "a")
	features := kmsg.NewPtrApiVersionsRequest()
	features.Version, features.ClientSoftwareName, features.ClientSoftwareVersion = 3, "test", "1"
	resp, err := a.conn.Request(features)
	require.NoError(t, err)
	var offered []int16
	for _, f := range resp.(*kmsg.ApiVersionsResponse).SupportedFeatures {
		if f.Name == krframe.Feature {
			offered = append(offered, f.MinVersion, f.MaxVersion)
		}
	}
	require.Equal(t, []int16{1, 1}, offered)
	require.Equal(t, allSlots, a.Slots("t", 0))
	ranges := a.Ranges("t", 0)
	require.Len(t, ranges, 1)
	require.Equal(t, []keyrange.Step{{Position: keyrange.Position{LeaderEpoch: ranges[0].Steps[0].Position.LeaderEpoch}}}, ranges[0].Steps, "from the beginning of the log")
	a.commitAll("t", 10)
	a.quiet()

	b := joinRange(t, d, "g", "t", "b")
	require.Zero(t, b.Slots("t", 0), "nothing is free yet, and nobody is waited for")
	a.told()
	require.Equal(t, allSlots/2, a.Slots("t", 0))
	b.quiet()
	a.commitAll("t", 20) // releases the other half
	a.quiet()
	b.told()
	require.Equal(t, allSlots/2, b.Slots("t", 0))
	for _, r := range b.Ranges("t", 0) {
		require.EqualValues(t, 20, r.Steps[0].Position.Offset, "where the other one stopped")
	}
	b.commitAll("t", 50)
	a.commitAll("t", 40)

	// The old lease is refused alone; an offset beyond the log is refused.
	stale := b.Ranges("t", 0)[0]
	code, refused, err := b.Commit(b.conn, "t", 0, &krframe.Commit{Ranges: []keyrange.CommitRange{
		{Range: stale.Range, Lease: stale.Lease - 1, Position: keyrange.Position{Offset: 60, LeaderEpoch: -1}},
	}})
	require.NoError(t, err)
	require.Equal(t, kerr.RebalanceInProgress.Code, code)
	require.Len(t, refused, 1)
	code, refused, err = b.Commit(b.conn, "t", 0, &krframe.Commit{Ranges: []keyrange.CommitRange{
		{Range: stale.Range, Lease: stale.Lease, Position: keyrange.Position{Offset: 101, LeaderEpoch: -1}},
	}})
	require.NoError(t, err)
	require.Equal(t, kerr.OffsetOutOfRange.Code, code)
	require.Equal(t, []krframe.RefusedRange{{Index: 0, Code: kerr.OffsetOutOfRange.Code}}, refused)

	t.Run("plain clients see the low watermark", func(t *testing.T) {
		offsets, err := adminClient(t, d.Bootstrap).FetchOffsets(testContext(t), "g")
		require.NoError(t, err)
		o, ok := offsets.Lookup("t", 0)
		require.True(t, ok)
		require.EqualValues(t, 40, o.At)
		require.Empty(t, o.Metadata)
		groups, err := adminClient(t, d.Bootstrap).DescribeGroups(testContext(t), "g")
		require.NoError(t, err)
		require.Equal(t, "Stable", groups["g"].State)
		require.Len(t, groups["g"].Members, 2)
		for _, m := range groups["g"].Members {
			a, ok := m.Assigned.AsConsumer()
			require.True(t, ok)
			require.Len(t, a.Topics, 1)
			require.Equal(t, []int32{0}, a.Topics[0].Partitions)
		}
	})
	t.Run("describe", func(t *testing.T) {
		r := runCommand(t, nil, "groups", "describe", "g", "--http", d.HTTP)
		require.Equal(t, exitOK, r.code, r.stderr)
		require.Equal(t, 1, strings.Count(r.stdout, "PARTITION"), "tables with offsets")
		require.Regexp(t, `(?m)^t +0 +40 +100 `, r.stdout)
		r = runCommand(t, nil, "groups", "describe", "g", "--verbose", "--http", d.HTTP)
		require.Equal(t, exitOK, r.code, r.stderr)
		require.Regexp(t, `(?m)^t +0 +40 +100 +60 `, r.stdout)
		require.Contains(t, r.stdout, "00000000-7fffffff")
		require.Contains(t, r.stdout, "2 workers, each partition read 2.00 times")
		require.Regexp(t, `(?m)^a +100 +\S+ +t +0 +40 +60 +\d+ +\S+s$`, r.stdout)
		require.Regexp(t, `(?m)^b +100 +\S+ +t +0 +50 +50 +\d+ +\S+s$`, r.stdout)
		require.Regexp(t, `(?m)^t +0 +40 +50 +100 +60 +\S+ +2 +2$`, r.stdout)
		require.Regexp(t, `(?m)^t +0 +00000000-7fffffff +[ab] +\d+ +owned +`, r.stdout)
		r = runCommand(t, nil, "groups", "describe", "g", "--http", d.HTTP, "--output", "json")
		var groups []httpapi.Group
		require.NoError(t, json.Unmarshal([]byte(r.stdout), &groups))
		require.Len(t, groups[0].Shared.Partitions, 1)
		require.EqualValues(t, 60, groups[0].Lag)
		require.InDelta(t, 2, groups[0].Shared.ReadAmplification, 0.001)
	})
	t.Run("whois", func(t *testing.T) {
		for i := range 20 {
			key := fmt.Sprint(i)
			slot := keyrange.Slot([]byte(key), 0)
			owner := "a"
			for _, r := range b.Ranges("t", 0) {
				if r.Range.Has(slot) {
					owner = "b"
				}
			}
			r := runCommand(t, nil, "whois", "--group", "g", "--topic", "t", "--key", key, "--http", d.HTTP, "--output", "json")
			require.Equal(t, exitOK, r.code, r.stderr)
			var k httpapi.Key
			require.NoError(t, json.Unmarshal([]byte(r.stdout), &k))
			require.Equal(t, slot, k.Slot)
			require.Equal(t, owner, k.Range.Worker)
			require.Equal(t, map[string]int64{"a": 40, "b": 50}[owner], k.Frontier)
			require.EqualValues(t, 100, *k.LogEnd)
			require.Equal(t, "owned", k.Range.State)
		}
		r := runCommand(t, nil, "whois", "--group", "g", "--topic", "t", "--key", "0", "--http", d.HTTP)
		require.Equal(t, exitOK, r.code, r.stderr)
		require.Regexp(t, `(?m)^partition +t/0 \(by murmur2\)$`, r.stdout)
		require.Regexp(t, `(?m)^state +owned`, r.stdout)
		r = runCommand(t, nil, "whois", "--group", "none", "--topic", "t", "--key", "0", "--http", d.HTTP)
		require.Equal(t, exitFailed, r.code)
		require.Contains(t, r.stderr, "there is no group none")
		r = runCommand(t, nil, "whois", "--group", "g", "--topic", "u", "--key", "0", "--http", d.HTTP)
		require.Contains(t, r.stderr, "there is no topic u")
		r = runCommand(t, nil, "whois", "--group", "g", "--topic", "t", "--key", "0", "--partition", "1", "--http", d.HTTP)
		require.Contains(t, r.stderr, "there is no partition 1 of topic t, which has 1")
	})
	t.Run("list", func(t *testing.T) {
		require.Regexp(t, `(?m)^g +\w+ +classic +consumer +key-ranges `, runCommand(t, nil, "groups", "list", "--http", d.HTTP).stdout)
		require.Contains(t, runCommand(t, nil, "groups", "list", "--http", d.HTTP, "--output", "json").stdout, `"shared": true`)
	})

	b.vanish()
	a.told()
	require.Equal(t, allSlots, a.Slots("t", 0))
	from := make(map[int64]uint64)
	for _, r := range a.Ranges("t", 0) {
		for i, s := range r.Steps {
			hi := r.Range.Hi
			if i+1 < len(r.Steps) {
				hi = r.Steps[i+1].Lo - 1
			}
			from[s.Position.Offset] += uint64(hi-s.Lo) + 1
		}
	}
	require.Equal(t, map[int64]uint64{40: allSlots / 2, 50: allSlots / 2}, from)
	a.commitAll("t", 100)
	require.NoError(t, a.Leave(a.conn))
	d.awaitEmpty("g")
	require.Equal(t, exitOK, d.terminate())
}

// A killed daemon comes back with the groups, leases and frontiers that it had acknowledged: members go on as if nothing had
// been, and what they had not committed they still hold.
func TestRangeMembersOutliveAKill(t *testing.T) {
	t.Parallel()
	dir, p := t.TempDir(), freePorts(t, 1)
	args := append([]string{"dev", "--data-dir", dir, "--topics", "t:1", "--group.keyrange.rebalance.pause.ms", "100"}, p.args()...)
	d := start(t, args...)
	produce(t, d.Bootstrap, "t", 0, 50)
	a := joinRange(t, d, "g", "t", "a1", "a2")
	a.commitAll("t", 10)
	b := joinRange(t, d, "g", "t", "b")
	a.told()
	a.commitAll("t", 20)
	b.told()
	b.commitAll("t", 30)
	held := b.Ranges("t", 0)
	d.Kill()

	d = start(t, args...)
	for _, m := range []*rangeMember{a, b} {
		m.conn = dial(t, d.Bootstrap)
		m.quiet()
		m.commitAll("t", 40)
		m.quiet()
	}
	require.NoError(t, b.Join(b.conn))
	require.Len(t, b.Ranges("t", 0), len(held))
	for i, r := range b.Ranges("t", 0) {
		require.Equal(t, held[i].Range, r.Range)
		require.Equal(t, held[i].Lease, r.Lease)
		require.EqualValues(t, 40, r.Steps[0].Position.Offset)
	}

	// The one of a member's workers says where it is without leases; a lower offset is no error and changes nothing.
	for _, offset := range []int64{45, 44} {
		code, refused, err := a.Commit(a.conn, "t", 0, &krframe.Commit{Coarse: &krframe.CoarseCommit{
			Worker: "a1", Applied: a.Assignment.Epoch, Position: keyrange.Position{Offset: offset, LeaderEpoch: -1},
		}})
		require.NoError(t, err)
		require.Zero(t, code)
		require.Empty(t, refused)
	}
	g := d.group("g")
	at := make(map[string]int64)
	for _, w := range g.Shared.Partitions[0].Workers {
		at[w.Worker] = w.Offset
	}
	require.Equal(t, map[string]int64{"a1": 45, "a2": 40, "b": 40}, at)
}

// A client that can set no tagged field writes the frame into the metadata string, which is shown to nobody.
func TestRangeCommitInMetadata(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "t:1")
	produce(t, d.Bootstrap, "t", 0, 50)
	a := joinRange(t, d, "g", "t", "a")
	held := a.Ranges("t", 0)[0]
	middle := held.Range.Lo + uint32(held.Range.Size()/2)
	frame := krframe.AppendMetadata(nil, &krframe.Commit{Ranges: []keyrange.CommitRange{
		{Range: keyrange.Range{Lo: held.Range.Lo, Hi: middle - 1}, Lease: held.Lease, Position: keyrange.Position{Offset: 20, LeaderEpoch: -1}},
		{Range: keyrange.Range{Lo: middle, Hi: held.Range.Hi}, Lease: held.Lease, Position: keyrange.Position{Offset: 30, LeaderEpoch: -1}},
	}})
	commit := func(metadata string) int16 {
		req := a.CommitRequest("t", 0, new(krframe.Commit))
		p := &req.Topics[0].Partitions[0]
		p.UnknownTags, p.Metadata = kmsg.Tags{}, &metadata
		resp, err := a.conn.Request(req)
		require.NoError(t, err)
		return resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
	}
	require.Zero(t, commit(string(frame)))
	require.Equal(t, kerr.InvalidRequest.Code, commit(string(frame[:len(frame)-1])))
	offsets, err := adminClient(t, d.Bootstrap).FetchOffsets(testContext(t), "g")
	require.NoError(t, err)
	o, ok := offsets.Lookup("t", 0)
	require.True(t, ok)
	require.EqualValues(t, 20, o.At)
	require.Empty(t, o.Metadata)
}

// A plain consumer that joins while range members hold the only partition waits for it; once they have left it goes on from
// the low watermark, and nothing is lost.
func TestPlainConsumerTakesOver(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "t:1", "--group.keyrange.rebalance.pause.ms", "100")
	produce(t, d.Bootstrap, "t", 0, 50)
	a := joinRange(t, d, "g", "t", "a")
	a.commitAll("t", 20)
	plain := kafkaClient(t, d.Bootstrap, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	lab.Until(t, func() bool { return len(d.group("g").Members) == 2 })
	a.quiet()
	a.commitAll("t", 25)
	require.NoError(t, a.Leave(a.conn))
	ctx := testContext(t)
	var values []string
	for len(values) < 25 {
		fetches := plain.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
		require.NoError(t, plain.CommitRecords(ctx, fetches.Records()...))
	}
	require.Len(t, values, 25)
	require.Equal(t, "25", values[0])
	plain.Close()
	d.awaitEmpty("g")
}
