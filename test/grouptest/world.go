package grouptest

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// World is a leader, a replica that applies the same log, and clients that are lines of text.
type World struct {
	T         testing.TB
	Config    group.Config
	Leader    *group.Machine
	Replica   *group.Machine
	Now       time.Time
	Hold      bool // proposals wait for "land" or "fail"
	Notices   bool
	Unchecked bool   // spares a benchmark the checks of the whole state
	index     uint64 // of the log
	Pending   []event.Proposal
	Lost      []image.Record // failed, and may be committed all the same
	Labels    map[event.ReqID]string
	Answered  map[event.ReqID]bool
	Fresh     int
	OnNotices func([]event.Notice)    // called with the notices of each step, when set
	OnAsks    func([]event.Ask)       // called with the lookups of each step, when set
	OnLookups func(event.LaneLookups) // likewise, with those of lanes
	OnReply   func(event.Reply)       // called for each reply, when set
	handed    map[string]int32        // by group, the last generation that was begun
	Out       strings.Builder
}

// NewWorld returns a world whose leader does not lead yet.
func NewWorld(t testing.TB, cfg group.Config) *World {
	t.Helper()
	return &World{
		T: t, Config: cfg, Leader: group.New(cfg), Replica: group.New(cfg),
		Now:    time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC),
		Labels: make(map[event.ReqID]string), Answered: make(map[event.ReqID]bool), handed: make(map[string]int32),
	}
}

// Step passes an event to the leader and handles its effects.
func (w *World) Step(ev event.Event) { w.TakeEffects(w.Leader.Step(w.Now, ev)) }

// TakeEffects checks the leader, notes its replies, and lands its proposals unless they are held.
func (w *World) TakeEffects(fx event.Effects) {
	w.T.Helper()
	if !w.Unchecked {
		if err := w.Leader.Check(); err != nil {
			w.T.Fatalf("after a step: %v\n%s", err, w.Out.String())
		}
	}
	for _, r := range fx.Replies {
		if w.Answered[r.Req] {
			w.T.Fatalf("request %d answered twice: %+v", r.Req, r.Result)
		}
		if w.Labels[r.Req] == "" {
			w.T.Fatalf("answer to nobody: %+v", r)
		}
		w.Answered[r.Req] = true
		if w.OnReply != nil {
			w.OnReply(r)
			continue
		}
		fmt.Fprintf(&w.Out, "%s: %s\n", w.Labels[r.Req], formatResult(r.Result))
	}
	for _, n := range fx.Notices {
		if w.Notices {
			fmt.Fprintf(&w.Out, "notice %s group=%s gen=%d member=%s count=%d reason=%q\n",
				n.Kind, n.Group, n.Generation, n.Member, n.Count, n.Reason)
		}
	}
	proposed := slices.Clone(fx.Proposals)
	if w.OnNotices != nil {
		w.OnNotices(fx.Notices)
	}
	if w.OnAsks != nil && len(fx.Asks) > 0 {
		w.OnAsks(slices.Clone(fx.Asks))
	}
	if w.OnLookups != nil && !fx.Lanes.Empty() {
		w.OnLookups(fx.Lanes)
	}
	if w.Hold {
		for _, p := range proposed {
			if w.OnReply != nil {
				break
			}
			fmt.Fprintf(&w.Out, "propose %s\n", FormatRecord(p.Record))
		}
		w.Pending = append(w.Pending, proposed...)
		return
	}
	for _, p := range proposed {
		w.Land(p)
	}
}

// Land commits a proposal on both machines and tells the leader.
func (w *World) Land(p event.Proposal) {
	w.T.Helper()
	o := w.Apply(p.Record)
	w.Step(event.Committed{Token: p.Token, Outcome: o})
}

// Apply applies a record on both machines and demands that they agree.
func (w *World) Apply(r image.Record) image.Outcome {
	w.T.Helper()
	w.index++
	o, o2 := w.Leader.ApplyAt(w.index, r), w.Replica.ApplyAt(w.index, r)
	if !reflect.DeepEqual(o, o2) {
		w.T.Fatalf("outcomes differ: %+v and %+v", o, o2)
	}
	if w.Unchecked {
		return o
	}
	if a, b := w.Leader.Hash(), w.Replica.Hash(); a != b {
		w.T.Fatalf("images differ after %s", FormatRecord(r))
	}
	if err := w.Leader.Check(); err != nil {
		w.T.Fatalf("after %s: %v", FormatRecord(r), err)
	}
	w.noteGeneration(r, o)
	return o
}

// noteGeneration demands that no generation of a group begins twice, until the group is deleted or becomes a consumer or streams group.
func (w *World) noteGeneration(r image.Record, o image.Outcome) {
	w.T.Helper()
	if meta, ok := r.(*image.GroupMeta); ok && !o.Stale && meta.Phase == image.PhaseCompleting {
		if last, ok := w.handed[meta.Group]; ok && meta.Generation <= last {
			w.T.Fatalf("generation %d of %q begins after %d", meta.Generation, meta.Group, last)
		}
		w.handed[meta.Group] = meta.Generation
	}
	for name := range w.handed {
		if w.Leader.Image().Group(name) == nil || w.Leader.Image().Group(name).HasMemberEpochs() {
			delete(w.handed, name)
		}
	}
}

// Advance lets time pass, stopping at each deadline.
func (w *World) Advance(d time.Duration) {
	w.T.Helper()
	end := w.Now.Add(d)
	for range 3000 {
		next, ok := w.Leader.NextDeadline()
		if !ok || next.After(end) {
			w.Now = end
			return
		}
		if next.After(w.Now) {
			w.Now = next
		}
		w.Step(event.Tick{})
	}
	w.T.Fatal("deadlines never end")
}

// Failover lets the replica lead and the leader follow. What was in flight is lost, or committed before the new leader
// serves; it cannot come later, because of the barrier in the new leader's term.
func (w *World) Failover(committed bool) {
	w.T.Helper()
	w.TakeEffects(w.Leader.Resign())
	for _, p := range w.Pending {
		if committed {
			w.Apply(p.Record)
		}
	}
	w.Pending, w.Lost = nil, nil
	w.Leader, w.Replica = w.Replica, w.Leader
	w.TakeEffects(w.Leader.Lead(w.Now))
}

// Request returns a new request id, whose answer is shown under the label.
func (w *World) Request(label string) event.ReqID {
	id := event.ReqID(len(w.Labels) + 1)
	w.Labels[id] = label
	return id
}

// Subscription is a consumer's subscription, version 0 or with bytes after the part that all versions have.
func Subscription(version int16, topics ...string) []byte {
	b := binary.BigEndian.AppendUint16(nil, uint16(version))
	b = binary.BigEndian.AppendUint32(b, uint32(len(topics)))
	for _, t := range topics {
		b = binary.BigEndian.AppendUint16(b, uint16(len(t)))
		b = append(b, t...)
	}
	return binary.BigEndian.AppendUint32(b, 0xffffffff)
}
