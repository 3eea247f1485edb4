package abuse

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// badFrame is a frame that is refused, and what the log says of it.
type badFrame struct {
	name, log string
	b         []byte
}

// with returns b with a byte changed.
func with(b []byte, i int, to byte) []byte {
	b = bytes.Clone(b)
	b[i] = to
	return b
}

// badHeads are a frame whose header is not one, each in another way.
func badHeads(b []byte) []badFrame {
	return []badFrame{
		{"nothing", "ends within", nil},
		{"another magic number", "magic", with(b, 0, 'X')},
		{"a later version", "version is 2", with(b, 2, 2)},
		{"version 0", "version is 0", with(b, 2, 0)},
		{"an unknown kind", "kind 7", with(b, 3, 7)},
		{"another kind", "kind is 5", with(b, 3, byte(krframe.KindProgressRequest))},
		{"another hash", "hash id 2", with(b, 4, 2)},
		{"more after its end", "goes on after its end", append(bytes.Clone(b), 0)},
		{"more tagged fields than there are", "tagged fields", with(with(b, len(b)-2, 0xff), len(b)-1, 0xff)},
	}
}

// subscriptionOf is a Subscription of workers and one held range, by bytes, as no encoder of ours would write it.
func subscriptionOf(weight uint32, ids ...string) []byte {
	b := append([]byte{'K', 'R', 1, 1, 1}, make([]byte, 8+1+8)...)
	b = binary.BigEndian.AppendUint16(b, uint16(len(ids)))
	for _, id := range ids {
		b = binary.BigEndian.AppendUint16(b, uint16(len(id)))
		b = binary.BigEndian.AppendUint32(append(b, id...), weight)
	}
	return append(b, 0, 0, 0, 0)
}

func many(n int, f func(i int) string) []string {
	out := make([]string, n)
	for i := range out {
		out[i] = f(i)
	}
	return out
}

// TestJoinFrames: a JoinGroup whose frame is not one is refused with INCONSISTENT_GROUP_PROTOCOL and a line that says why,
// wherever the frame goes wrong; the group does not notice.
func TestJoinFrames(t *testing.T) {
	t.Parallel()
	d := startDev(t)
	s := startSteady(t, d.Bootstrap)
	produceTo(t, d.Bootstrap, "steady", 0, 10)
	m := joinWorker(t, d.Bootstrap, "g", "steady", "a")
	require.NoError(t, m.CommitAll(m.c, "steady", 0, 5))
	before := d.describe(t, "g")

	held := func(ranges ...krframe.HeldRange) []byte {
		return krframe.AppendSubscription(nil, &krframe.Subscription{
			Applied: 1, Workers: []keyrange.DeclaredWorker{{ID: "x", Weight: 1}},
			Held: []krframe.HeldTopic{{Topic: "steady", Partitions: []krframe.HeldPartition{{Partition: 0, Ranges: ranges}}}},
		})
	}
	piece := func(lo, hi uint32, lease keyrange.Lease) krframe.HeldRange {
		return krframe.HeldRange{Range: keyrange.Range{Lo: lo, Hi: hi}, Lease: lease}
	}
	good := held(piece(0, 9, 1), piece(20, 29, 1))
	reset := bytes.Clone(subscriptionOf(1, "x"))
	for _, c := range append(badHeads(good), []badFrame{
		{"no worker", "no worker", subscriptionOf(1)},
		{"a worker-id of 0 bytes", "0 bytes", subscriptionOf(1, "x", "")},
		{"a worker-id of 300 bytes", "300 bytes", subscriptionOf(1, string(bytes.Repeat([]byte{'x'}, 300)))},
		{"a worker-id twice", "twice", subscriptionOf(1, "x", "y", "x")},
		{"a worker-id that is no text", "UTF-8", subscriptionOf(1, "\xff\xfe")},
		{"1,025 workers", "1025 workers", subscriptionOf(1, many(1025, func(i int) string { return fmt.Sprint(i) })...)},
		{"no weight", "weight 0", subscriptionOf(0, "x")},
		{"too much weight", "weight 1000001", subscriptionOf(1_000_001, "x")},
		{"an unknown reset policy", "reset policy 4", with(reset, 13, 4)},
		{"an age with another policy", "no age", with(reset, 21, 1)},
		{"a negative age", "negative", with(with(reset, 13, 3), 14, 0x80)},
		{"an inverted range", "inverted", held(piece(9, 8, 1))},
		{"overlapping ranges", "not above", held(piece(0, 9, 1), piece(9, 12, 1))},
		{"no lease", "lease 0", held(piece(0, 9, 0))},
		{"a lease beyond all", "lease 9223372036854775808", held(piece(0, 9, 1<<63))},
	}...) {
		w := newWorker(t, d.Bootstrap, "g", "steady", "x")
		require.Equal(t, kerr.InconsistentGroupProtocol.Code, w.joinBytes(c.b, "steady"), c.name)
		if c.name != "nothing" { // what comes after the first lines is counted
			continue
		}
		d.logs(t, 0, "request refused", "INCONSISTENT_GROUP_PROTOCOL", c.log)
	}
	for n := range good {
		require.Equal(t, kerr.InconsistentGroupProtocol.Code, joinBytes(t, d.Bootstrap, "g", "steady", good[:n]), "%d of %d bytes", n, len(good))
	}
	require.Equal(t, before, d.describe(t, "g"))
	code, err := m.Heartbeat(m.c)
	require.NoError(t, err)
	require.Zero(t, code)
	require.Zero(t, joinBytes(t, d.Bootstrap, "other", "steady", good), "the frame that was cut is a good one")
	s.undisturbed(t)
	d.stop(t)
}

// TestJoinFramesAreExplained: the log gives the reason for each of the first few refused frames.
func TestJoinFramesAreExplained(t *testing.T) {
	t.Parallel()
	d := startDev(t)
	for _, c := range badHeads(subscriptionOf(1, "x")) {
		from := len(d.node.Log.String())
		require.Equal(t, kerr.InconsistentGroupProtocol.Code, joinBytes(t, d.Bootstrap, "g", "steady", c.b), c.name)
		d.logs(t, from, "request refused", c.log)
	}
	for _, c := range []badFrame{
		{"", "0 bytes", subscriptionOf(1, "")},
		{"", "300 bytes", subscriptionOf(1, string(bytes.Repeat([]byte{'x'}, 300)))},
		{"", "twice", subscriptionOf(1, "x", "x")},
	} {
		from := len(d.node.Log.String())
		require.Equal(t, kerr.InconsistentGroupProtocol.Code, joinBytes(t, d.Bootstrap, "g", "steady", c.b))
		d.logs(t, from, "request refused", c.log)
	}
	d.stop(t)
}

// TestCommitFrames: a partition whose frame is not one is refused alone, with INVALID_REQUEST; the partition beside it is taken.
func TestCommitFrames(t *testing.T) {
	t.Parallel()
	d := startDev(t)
	s := startSteady(t, d.Bootstrap)
	produceTo(t, d.Bootstrap, "steady", 0, 10)
	produceTo(t, d.Bootstrap, "steady", 1, 1000)
	m := joinWorker(t, d.Bootstrap, "g", "steady", "a")
	require.NoError(t, m.CommitAll(m.c, "steady", 0, 5))
	lease := m.Ranges("steady", 0)[0].Lease
	offset := int64(0)
	// send commits the bytes for partition 0, and one more record of partition 1.
	send := func(name string, b []byte, metadata bool) int16 {
		offset++
		req := m.CommitRequest("steady", 1, &krframe.Commit{Ranges: []keyrange.CommitRange{
			{Range: keyrange.Whole(), Lease: m.Ranges("steady", 1)[0].Lease, Position: at(offset)},
		}})
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset = 0, -1
		if metadata {
			text := krframe.MetadataPrefix + string(b)
			p.Metadata = &text
		} else {
			p.UnknownTags.Set(krframe.Tag, b)
		}
		req.Topics[0].Partitions = append([]kmsg.OffsetCommitRequestTopicPartition{p}, req.Topics[0].Partitions...)
		resp, err := m.c.Request(req)
		require.NoError(t, err, name)
		ps := resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions
		require.Len(t, ps, 2, name)
		require.Zero(t, ps[1].ErrorCode, name)
		return ps[0].ErrorCode
	}
	fine := func(ranges ...keyrange.CommitRange) []byte {
		return krframe.AppendCommit(nil, &krframe.Commit{Ranges: ranges})
	}
	piece := func(lo, hi uint32) keyrange.CommitRange {
		return keyrange.CommitRange{Range: keyrange.Range{Lo: lo, Hi: hi}, Lease: lease, Position: at(9)}
	}
	good := krframe.AppendCommit(nil, &krframe.Commit{
		Ranges: []keyrange.CommitRange{piece(0, 9), piece(10, 19)}, Loads: []keyrange.SlotLoad{{Slot: 3, PerMille: 10}},
	})
	coarse := krframe.AppendCommit(nil, &krframe.Commit{Coarse: &krframe.CoarseCommit{Worker: "a", Applied: 1, Position: at(9)}})
	tenThousand := binary.BigEndian.AppendUint16(bytes.Clone(fine()[:6]), 10_000)
	tenThousand = append(append(tenThousand, make([]byte, 10_000*29)...), 0, 0)
	bad := append(badHeads(fine(piece(0, 9))), []badFrame{
		{"an inverted range", "inverted", fine(piece(9, 8))},
		{"overlapping ranges", "not above", fine(piece(0, 9), piece(9, 12))},
		{"descending ranges", "not above", fine(piece(10, 19), piece(0, 9))},
		{"10,000 ranges", "10000 ranges", tenThousand},
		{"unknown flags", "unknown bits", with(fine(piece(0, 9)), 8+16, 4)},
		{"an unknown form", "form 3", with(coarse, 5, 3)},
		{"no worker-id", "0 bytes", with(with(coarse, 6, 0), 7, 0)},
		{"too much load", "per mille", with(good, len(good)-2, 0x7f)},
		{"an Assignment", "kind is 2", krframe.AppendAssignment(nil, &krframe.Assignment{MaxSteps: 1})},
	}...)
	for _, c := range bad[:18] {
		from := len(d.node.Log.String())
		require.Equal(t, kerr.InvalidRequest.Code, send(c.name, c.b, false), c.name)
		d.logs(t, from, "request refused", c.log)
	}
	for _, whole := range [][]byte{good, coarse} {
		for n := range whole {
			require.Equal(t, kerr.InvalidRequest.Code, send("cut", whole[:n], false), "%d of %d bytes", n, len(whole))
		}
	}
	for _, text := range []string{"", "!", "AAAA", "S1IBAwEBAAE=", "S1IB\nAwEB", string(bytes.Repeat([]byte{'A'}, 32_000))} {
		require.Equal(t, kerr.InvalidRequest.Code, send(text, []byte(text), true), "%.20q", text)
	}
	require.EqualValues(t, 5, committed(t, d.Bootstrap, "g", "steady", 0))
	require.Equal(t, offset, committed(t, d.Bootstrap, "g", "steady", 1))
	require.Zero(t, send("good", good, false), "the frame that was cut is a good one")
	s.undisturbed(t)
	d.stop(t)
}

// TestClaims: what a member says without a right to it: offsets that no record has, leases of others, leases that are no
// more, all that there is. Each range is refused alone.
func TestClaims(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--group.keyrange.rebalance.pause.ms", "50")
	s := startSteady(t, d.Bootstrap)
	produceTo(t, d.Bootstrap, "steady", 0, 10)
	a := joinWorker(t, d.Bootstrap, "g", "steady", "a")
	for p := range int32(8) {
		require.NoError(t, a.CommitAll(a.c, "steady", p, 0))
	}
	require.NoError(t, a.CommitAll(a.c, "steady", 0, 5))
	lease := a.Ranges("steady", 0)[0].Lease
	commit := func(lo, hi uint32, lease keyrange.Lease, offset int64, release bool) keyrange.CommitRange {
		return keyrange.CommitRange{Range: keyrange.Range{Lo: lo, Hi: hi}, Lease: lease, Position: at(offset), Release: release}
	}
	for name, c := range map[string]struct {
		offset     int64
		lease      keyrange.Lease
		code, each int16
	}{
		"a negative offset":       {-1, lease, 1, 1},
		"the least offset":        {-1 << 63, lease, 1, 1},
		"an offset beyond":        {11, lease, 1, 1},
		"the greatest offset":     {1<<63 - 1, lease, 1, 1},
		"a lease that is no more": {6, max(1, lease-1), 27, 27},
		"a lease that is to come": {6, keyrange.MaxLease, 27, 27},
	} {
		code, refused, err := a.Commit(a.c, "steady", 0, &krframe.Commit{Ranges: []keyrange.CommitRange{
			commit(0, 9, c.lease, c.offset, true), commit(10, 19, lease, 6, false), commit(20, 29, c.lease, c.offset, false),
		}})
		require.NoError(t, err)
		require.Equal(t, c.code, code, name)
		require.Equal(t, []krframe.RefusedRange{{Index: 0, Code: c.each}, {Index: 2, Code: c.each}}, refused, name)
	}
	require.EqualValues(t, 5, committed(t, d.Bootstrap, "g", "steady", 0))
	require.Equal(t, slots, a.Slots("steady", 0))

	// b says that it holds everything, under the leases of a, and as of an epoch that is far away.
	b := newWorker(t, d.Bootstrap, "g", "steady", "b")
	b.Assignment = a.Assignment
	b.Assignment.Epoch = uint64(keyrange.MaxLease)
	require.NoError(t, b.Join(b.c))
	require.Zero(t, b.Slots("steady", 0))
	code, refused, err := b.Commit(b.c, "steady", 0, &krframe.Commit{Ranges: []keyrange.CommitRange{commit(0, 1<<32-1, lease, 9, true)}})
	require.NoError(t, err)
	require.Equal(t, int16(27), code)
	require.Equal(t, []krframe.RefusedRange{{Index: 0, Code: 22}}, refused)
	for _, worker := range []string{"a", "nobody", "b"} {
		code, _, err = b.Commit(b.c, "steady", 0, &krframe.Commit{Coarse: &krframe.CoarseCommit{
			Worker: worker, Applied: uint64(keyrange.MaxLease), Position: at(9),
		}})
		require.NoError(t, err)
		require.Equal(t, int16(27), code, worker)
	}
	require.EqualValues(t, 5, committed(t, d.Bootstrap, "g", "steady", 0))
	code, refused, err = a.Commit(a.c, "steady", 0, &krframe.Commit{Ranges: []keyrange.CommitRange{commit(0, 1<<32-1, lease, 7, false)}})
	require.NoError(t, err)
	require.Zero(t, code, "%v", refused)
	s.undisturbed(t)
	d.stop(t)
}

// TestWorkerIDTwice: of two members with one worker-id the newer has it, and the older one is told to end; a third one that has
// another worker besides keeps that.
func TestWorkerIDTwice(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--group.keyrange.rebalance.pause.ms", "50")
	produceTo(t, d.Bootstrap, "steady", 0, 10)
	a := joinWorker(t, d.Bootstrap, "g", "steady", "w", "v")
	b := joinWorker(t, d.Bootstrap, "g", "steady", "w")
	settle(t, "steady", 0, 1, a, b)
	c := joinWorker(t, d.Bootstrap, "g", "steady", "w")
	code, err := b.Heartbeat(b.c)
	require.NoError(t, err)
	require.Equal(t, kerr.FencedInstanceID.Code, code)
	d.logs(t, 0, "worker claimed by another member", "has claimed worker w")
	settle(t, "steady", 0, 2, a, c)
	// Nothing that the older one says counts any more.
	code, _, err = b.Commit(b.c, "steady", 0, &krframe.Commit{Coarse: &krframe.CoarseCommit{Worker: "w", Applied: b.Assignment.Epoch, Position: at(9)}})
	require.NoError(t, err)
	require.Equal(t, kerr.FencedInstanceID.Code, code)
	d.stop(t)
}

// TestTextOfPlainClients: a metadata string that looks like a frame is a plain client's own in a classic group, and as long as
// others may be; beside range members it is refused on its partition.
func TestTextOfPlainClients(t *testing.T) {
	t.Parallel()
	d := startDev(t)
	c := connect(t, d.Bootstrap)
	frame := string(krframe.AppendMetadata(nil, &krframe.Commit{Ranges: []keyrange.CommitRange{{Range: keyrange.Whole(), Lease: 1, Position: at(3)}}}))
	for _, text := range []string{frame, "KR1:", "KR1:not base64!", "KR1:" + string(bytes.Repeat([]byte{'A'}, 32_700))} {
		req := load.CommitRequest("simple", "steady", 2, 1)
		req.SetVersion(7)
		req.Topics[0].Partitions[0].Metadata = &text
		resp, err := c.Request(req)
		require.NoError(t, err)
		ps := resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions
		want := int16(0)
		if len(text) > 4096 {
			want = kerr.OffsetMetadataTooLarge.Code
		}
		require.Equal(t, want, ps[0].ErrorCode, "%.20q", text)
		require.Zero(t, ps[1].ErrorCode)
	}
	require.EqualValues(t, 1, committed(t, d.Bootstrap, "simple", "steady", 0))
	// A tagged field is a frame everywhere.
	req := load.CommitRequest("simple", "steady", 2, 2)
	req.Topics[0].Partitions[0].UnknownTags.Set(krframe.Tag, krframe.AppendCommit(nil, &krframe.Commit{}))
	from := len(d.node.Log.String())
	resp, err := c.Request(req)
	require.NoError(t, err)
	ps := resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions
	require.Equal(t, kerr.InvalidRequest.Code, ps[0].ErrorCode)
	require.Zero(t, ps[1].ErrorCode)
	d.logs(t, from, "request refused", "simple", "not a range group")
	d.stop(t)
}
