package abuse

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// TestFrameTooLargeForTheLog: a member that claims 600,000 partitions is refused, with a line that says why.
func TestFrameTooLargeForTheLog(t *testing.T) {
	t.Parallel()
	d := startDev(t)
	s := startSteady(t, d.Bootstrap)
	sub := krframe.Subscription{Workers: []keyrange.DeclaredWorker{{ID: "a", Weight: 1}}, Reset: keyrange.ResetDuration, ResetMillis: 1<<63 - 1}
	for i := range 60_000 {
		h := krframe.HeldTopic{Topic: fmt.Sprintf("t%06d", i)}
		for p := range int32(10) {
			h.Partitions = append(h.Partitions, krframe.HeldPartition{Partition: p, Ranges: []krframe.HeldRange{{Range: keyrange.Whole(), Lease: 7}}})
		}
		sub.Held = append(sub.Held, h)
	}
	b := krframe.AppendSubscription(nil, &sub)
	from := len(d.node.Log.String())
	require.Equal(t, kerr.UnknownServerError.Code, joinBytes(t, d.Bootstrap, "g", "steady", b))
	d.logs(t, from, "too large for the Raft log", "bytes")
	sub.Held = sub.Held[:6000]
	require.Zero(t, joinBytes(t, d.Bootstrap, "g", "steady", krframe.AppendSubscription(nil, &sub)), "what fits is taken")
	s.undisturbed(t)
	d.stop(t)
}

// TestRandomFrames: members of a range group whose frames have a few bytes changed. Whatever is made of them, no offset gets
// beyond the log, and a member that comes afterwards gets all slots.
func TestRandomFrames(t *testing.T) {
	t.Parallel()
	const end = 100
	d := startDev(t, "--group.keyrange.rebalance.pause.ms", "10")
	s := startSteady(t, d.Bootstrap)
	for p := range int32(8) {
		produceTo(t, d.Bootstrap, "steady", p, end)
	}
	rng := rand.New(rand.NewPCG(1, 1))
	spoil := func(b []byte) []byte {
		for range rng.IntN(4) {
			b[rng.IntN(len(b))] = byte(rng.Uint32())
		}
		return b
	}
	a := joinWorker(t, d.Bootstrap, "g", "steady", "a")
	x := newWorker(t, d.Bootstrap, "g", "steady", "x")
	codes := make(map[int16]int)
	for i := range 3000 * *scale {
		if i%100 == 0 && a.Join(a.c) != nil { // its worker was claimed by a frame of x
			a.ID, a.Assignment = "", krframe.Assignment{}
			require.NoError(t, a.Join(a.c))
		}
		p := int32(rng.IntN(8))
		f := new(krframe.Commit)
		for _, r := range a.Ranges("steady", p) {
			f.Ranges = append(f.Ranges, keyrange.CommitRange{Range: r.Range, Lease: r.Lease, Position: at(rng.Int64N(end + 1))})
		}
		if i%2 == 0 {
			f.Loads = []keyrange.SlotLoad{{Slot: rng.Uint32(), PerMille: uint16(rng.IntN(1001))}}
		}
		req := a.CommitRequest("steady", p, f)
		req.Topics[0].Partitions[0].UnknownTags = kmsg.Tags{}
		req.Topics[0].Partitions[0].UnknownTags.Set(krframe.Tag, spoil(krframe.AppendCommit(nil, f)))
		code, _ := a.commitOf(req)
		codes[code]++
		if i%4 == 0 {
			x.Assignment, x.ID = a.Assignment, ""
			if code := x.joinBytes(spoil(krframe.AppendSubscription(nil, x.Subscription())), "steady"); code == 0 {
				_ = x.Leave(x.c)
			}
		}
	}
	t.Logf("codes of the commits: %v", codes)
	require.Positive(t, codes[0])
	require.Positive(t, codes[kerr.InvalidRequest.Code])
	_ = a.Leave(a.c)
	last := joinWorker(t, d.Bootstrap, "g", "steady", "last")
	for p := range int32(8) {
		settle(t, "steady", p, 0, last)
		for _, r := range last.Ranges("steady", p) {
			for _, st := range r.Steps {
				require.LessOrEqual(t, st.Position.Offset, int64(end))
				require.GreaterOrEqual(t, st.Position.Offset, int64(0))
			}
		}
	}
	s.undisturbed(t)
	d.stop(t)
}
