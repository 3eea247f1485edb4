package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/keyrange"
)

// script is an episode by hand: one interleaving, and what must have happened in it for it to have been that one.
type script struct {
	name    string
	setting func(*Setting)
	ops     []Op
	want    []Event
}

// at is an operation at a time in milliseconds.
func at(ms int, kind OpKind, who int, args ...int64) Op {
	op := Op{At: time.Duration(ms) * time.Millisecond, Kind: kind, Who: who}
	if len(args) > 0 {
		op.Arg = args[0]
	}
	if len(args) > 1 {
		op.Arg2 = args[1]
	}
	return op
}

// slow makes handlers slow against messages, so that something runs whenever a range moves.
func slow(s *Setting) { s.Handler, s.Rate, s.Batch = 100*time.Millisecond, 150*time.Millisecond, 1 }

const forEver = int64(time.Hour / time.Millisecond)

var scripts = []script{
	{name: "a record runs at the old owner while a new one joins", setting: slow, ops: []Op{
		at(0, OpStartRange, 0, VariantLanes), at(3000, OpHang, 0, 1500), at(3200, OpStartRange, 1), at(8000, OpBurst, 0, 20),
	}, want: []Event{Move, Release, HungKey}},
	{name: "the old owner dies with records of a key that the new one is ahead of", setting: slow, ops: []Op{
		at(0, OpStartRange, 0, VariantLanes|VariantPieces), at(3000, OpHang, 0, forEver), at(3200, OpStartRange, 1, VariantLanes),
		at(6000, OpCrash, 0), at(7000, OpBurst, 0, 20), at(9000, OpStartRange, 2),
	}, want: []Event{Move, PartialRelease, Crash, Expiry}},
	{name: "revoked and returned", setting: slow, ops: []Op{
		at(0, OpStartRange, 0, VariantLanes), at(1400, OpHang, 0, 9000), at(1700, OpHang, 0, 9000), at(2000, OpHang, 0, 9000),
		at(2100, OpStartRange, 1), at(3500, OpCrash, 1), at(4000, OpReset, 0), at(12000, OpStartRange, 1),
	}, want: []Event{ReturnToOwner}},
	{name: "two other targets while a range drains", setting: func(s *Setting) { slow(s); s.Pause, s.Lazy = 50*time.Millisecond, true }, ops: []Op{
		at(0, OpStartRange, 0), at(2000, OpHang, 0, 6000), at(2100, OpStartRange, 1), at(3600, OpStartRange, 2), at(4200, OpStartRange, 3),
		at(4800, OpStartRange, 4), at(5200, OpLeave, 1), at(5700, OpLeave, 2),
	}, want: []Event{DoubleRetarget, Move}},
	{name: "a release is lost, and repeated", setting: slow, ops: []Op{
		at(0, OpStartRange, 0), at(1900, OpReset, 0, 2), at(2000, OpStartRange, 1), at(6000, OpReset, 0, 2), at(6100, OpStartRange, 2),
		at(10000, OpReset, 1, 2), at(10100, OpStartRange, 3), at(15000, OpBurst, 0, 3),
	}, want: []Event{Move, ConnectionReset}},
	{name: "a release is served twice", setting: slow, ops: []Op{
		at(0, OpStartRange, 0), at(1900, OpReset, 0, 3), at(2000, OpStartRange, 1), at(6000, OpReset, 0, 3), at(6100, OpStartRange, 2),
		at(10000, OpReset, 1, 3), at(10100, OpStartRange, 3), at(15000, OpBurst, 0, 3),
	}, want: []Event{Move, RefusedRange}},
	{name: "a release is reported failed and is committed", setting: slow, ops: []Op{
		at(0, OpStartRange, 0), at(2000, OpStartRange, 1), at(2600, OpDoubt, 0, 1), at(2700, OpDoubt, 0, 1), at(2800, OpDoubt, 0, 1),
		at(2900, OpDoubt, 0, 1), at(6000, OpBurst, 0, 3),
	}, want: []Event{Move, DoubtfulCommit}},
	{name: "the leader changes while a range drains", setting: slow, ops: []Op{
		at(0, OpStartRange, 0), at(2000, OpHang, 0, 3000), at(2100, OpStartRange, 1), at(3600, OpLead, 0, 1, 100), at(5000, OpLead, 0, 0, 0),
	}, want: []Event{LeaderChange, Move}},
	{name: "a zombie commits", setting: slow, ops: []Op{
		at(0, OpStartRange, 0), at(1000, OpStartRange, 1), at(4000, OpPause, 0, 6000, 1), at(12000, OpPause, 1, 2500, 1),
	}, want: []Event{ZombieCommit, Expiry, Move}},
	{name: "a process stands still between its look at the clock and the start", setting: slow, ops: []Op{
		at(0, OpStartRange, 0, VariantLanes), at(1000, OpStartRange, 1, VariantLanes), at(3990, OpBurst, 0, 20), at(3991, OpBurst, 0, 20, 1),
		at(4000, OpPause, 0, 6000, 2), at(11990, OpBurst, 0, 20), at(11991, OpBurst, 0, 20, 1), at(12000, OpPause, 1, 6000, 2),
	}, want: []Event{Expiry, ExplainedStart}},
	{name: "a hot slot is carved while ranges drain", setting: slow, ops: []Op{
		at(0, OpStartRange, 0, VariantLanes), at(2000, OpHot, 0, 3), at(2500, OpStartRange, 1), at(3000, OpHot, 0, 5), at(4000, OpHot, 0, 1),
		at(6000, OpHot, 1, 2), at(7000, OpStartRange, 2), at(9000, OpHot, 2, 1),
	}, want: []Event{HotCarve, Move}},
	{name: "a plain member joins beside a stuck key", setting: func(s *Setting) { slow(s); s.Align = time.Second }, ops: []Op{
		at(0, OpStartRange, 0, VariantLanes), at(1000, OpStartRange, 1, VariantLanes), at(4000, OpHang, 0, forEver), at(4010, OpHang, 1, forEver),
		at(4500, OpStartEager, 2), at(20000, OpBurst, 0, 10),
	}, want: []Event{AlignTimedOut, PlainJoin, HungKey}},
	{name: "a plain member joins, rewinds and leaves", setting: func(*Setting) {}, ops: []Op{
		at(0, OpStartRange, 0), at(1000, OpStartEager, 1), at(8000, OpRewind, 1, 5), at(8311, OpRewind, 1, 5), at(8733, OpRewind, 1, 5),
		at(10000, OpLeave, 1), at(14000, OpStartCoop, 1),
		at(20000, OpCrash, 1),
	}, want: []Event{AlignDone, Rewind, PlainLeave, PlainCrash}},
	{name: "steps are merged at the cap", setting: func(s *Setting) {
		slow(s)
		s.Keys, s.MaxSteps, s.MaxRanges, s.Partitions = 14, 4, 4, 1
	}, ops: []Op{
		at(0, OpStartRange, 0, VariantLanes|VariantGreedy), at(1000, OpStartRange, 1, VariantLanes|VariantGreedy), at(2000, OpHang, 0, 3000),
		at(2200, OpHang, 1, 4000), at(2400, OpHang, 0, 2000), at(2600, OpHang, 1, 3000), at(4000, OpBurst, 0, 30), at(8000, OpCrash, 0),
	}, want: []Event{CapMerge}},
	{name: "two sharers begin at latest", setting: func(s *Setting) {
		s.Reset, s.Rate = keyrange.ResetLatest, 20*time.Millisecond
	}, ops: []Op{
		at(500, OpStartRange, 0), at(500, OpStartRange, 1), at(510, OpStartEager, 2), at(3000, OpCrash, 0),
	}, want: []Event{StartPinned, Join}},
	{name: "a range begins behind what its new owner has read", setting: slow, ops: []Op{
		at(0, OpStartRange, 0, VariantLanes), at(500, OpStartRange, 1, VariantLanes), at(3000, OpBurst, 0, 60), at(3000, OpBurst, 0, 60, 1),
		at(3900, OpCrash, 0), at(9000, OpBurst, 0, 5),
	}, want: []Event{Move, Duplicate}},
	{name: "a delayed JoinGroup frees nothing", setting: slow, ops: []Op{
		at(0, OpStartRange, 0), at(1000, OpStartRange, 1), at(3000, OpReset, 0, 1), at(3500, OpReset, 1, 1), at(4000, OpReset, 0, 1),
		at(4500, OpReset, 1, 1), at(5000, OpReset, 0, 1), at(5500, OpReset, 1, 1),
	}, want: []Event{DelayedJoin}},
	{name: "the topic grows and is created again", setting: func(s *Setting) { slow(s); s.Reset = keyrange.ResetLatest }, ops: []Op{
		at(0, OpStartRange, 0), at(500, OpStartRange, 1), at(3000, OpGrow, 0), at(6000, OpRecreate, 0, 500), at(9000, OpGrow, 0),
		at(10000, OpRecreate, 0, 0),
	}, want: []Event{Growth, Recreation}},
	{name: "the log is cut, and retention overtakes the group", setting: slow, ops: []Op{
		at(0, OpStartRange, 0), at(500, OpStartRange, 1), at(3000, OpTruncate, 0, 6), at(8000, OpBurst, 0, 40), at(8010, OpRetain, 0, 63),
		at(8020, OpRetain, 0, 63, 1), at(12000, OpTruncate, 0, 6, 1), at(12100, OpCrash, 0),
	}, want: []Event{Truncation, LogStartPassed}},

	// The exits of a drain.
	{name: "exit: release of parts", setting: slow, ops: []Op{
		at(0, OpStartRange, 0, VariantLanes|VariantPieces), at(1300, OpBurst, 0, 20), at(1300, OpBurst, 0, 20, 1), at(1400, OpHang, 0, 5000),
		at(1700, OpHang, 0, 5000), at(2000, OpHang, 0, 5000), at(2100, OpStartRange, 1), at(8000, OpBurst, 0, 3),
	}, want: []Event{Release, PartialRelease, Move}},
	{name: "exit: LeaveGroup", setting: slow, ops: []Op{
		at(0, OpStartRange, 0, VariantLanes), at(2000, OpHang, 0, forEver), at(2100, OpStartRange, 1), at(3500, OpLeave, 0),
	}, want: []Event{Leave, Move}},
	{name: "exit: the session ends", setting: slow, ops: []Op{
		at(0, OpStartRange, 0), at(2000, OpHang, 0, forEver), at(2100, OpStartRange, 1), at(3500, OpCrash, 0),
	}, want: []Event{Expiry, Move}},
	{name: "exit: who was told does not join again in time", setting: slow, ops: []Op{
		at(0, OpStartRange, 0, VariantDeaf), at(2000, OpStartRange, 1), at(12000, OpBurst, 0, 3),
	}, want: []Event{Expiry, Move}},
	{name: "exit: a range is left out of a JoinGroup", setting: slow, ops: []Op{
		at(0, OpStartRange, 0), at(1000, OpStartRange, 1), at(4000, OpRelease, 0, 0, 1), at(5000, OpRelease, 1, 0, 1),
		at(6000, OpRelease, 0, 1, 1), at(7000, OpRelease, 1, 1, 1),
	}, want: []Event{OmissionRelease}},
	{name: "exit: another process has the instance id", setting: slow, ops: []Op{
		at(0, OpStartRange, 0, VariantStatic), at(2000, OpHang, 0, 4000), at(2100, OpStartRange, 1), at(3500, OpTwin, 0),
	}, want: []Event{StaticReplace, Move}},
	{name: "exit: a static member restarts", setting: slow, ops: []Op{
		at(0, OpStartRange, 0, VariantStatic), at(1000, OpStartRange, 1, VariantStatic), at(3000, OpCrash, 0), at(3500, OpStartRange, 0, VariantStatic),
	}, want: []Event{StaticReplace}},
	{name: "exit: the topic is deleted", setting: slow, ops: []Op{
		at(0, OpStartRange, 0), at(2000, OpHang, 0, 5000), at(2100, OpStartRange, 1), at(3500, OpRecreate, 0, 300),
	}, want: []Event{Recreation, StartPinned}},
	{name: "exit: stolen after the drain timeout", setting: func(s *Setting) {
		slow(s)
		s.Policy, s.Drain = group.DrainSteal, 500*time.Millisecond
	}, ops: []Op{
		at(0, OpStartRange, 0, VariantLanes), at(1300, OpBurst, 0, 20), at(1300, OpBurst, 0, 20, 1), at(1400, OpHang, 0, 6000),
		at(1700, OpHang, 0, 6000), at(2000, OpHang, 0, 6000), at(2100, OpStartRange, 1), at(8000, OpBurst, 0, 3),
	}, want: []Event{Steal, Move}},
	{name: "exit: who was granted something never says a word again", setting: slow, ops: []Op{
		at(0, OpStartRange, 0), at(1000, OpStartRange, 1), at(1030, OpIsolate, 1, 8000), at(1300, OpCrash, 0), at(6000, OpStartRange, 2),
	}, want: []Event{Expiry, Move}},
}

// TestScripts plays each script with several seeds, of which the network and the handlers depend: what it is about happens
// with some.
func TestScripts(t *testing.T) {
	for _, s := range scripts {
		t.Run(s.name, func(t *testing.T) {
			var all Stats
			for seed := range uint64(8) {
				ep := &Episode{Seed: seed, Setting: DefaultSetting(), Ops: s.ops, Calm: time.Minute}
				s.setting(&ep.Setting)
				stats, f := Play(ep)
				if f != nil {
					for _, line := range Tail(ep, 10) {
						t.Log(line)
					}
					require.NoError(t, f)
				}
				all.merge(stats)
			}
			for _, e := range s.want {
				require.NotZero(t, all.Count[e], "it was to be about: %s", e)
			}
		})
	}
}
