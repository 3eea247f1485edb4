package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
)

func TestShiftWallClock(t *testing.T) {
	for _, by := range []time.Duration{time.Hour, -time.Hour} {
		shifted := shiftWallClock(dawn.Add(time.Second), by)
		require.Equal(t, time.Second, shifted.Sub(dawn))
		require.Equal(t, (time.Second + by).Milliseconds(), shifted.UnixMilli()-dawn.UnixMilli())
	}
}

// Sessions follow the monotonic clock: only the member that crashed expires, also while the wall clock is behind.
func TestWallClockJumpsDoNotAffectSessions(t *testing.T) {
	hour := time.Hour.Milliseconds()
	ep := &Episode{Setting: DefaultSetting(), Calm: time.Minute, Ops: []Op{
		at(0, OpStartRange, 0), at(500, OpStartRange, 1), at(3000, OpClock, 0, hour), at(8000, OpLead, 0),
		at(12000, OpClock, 0, -hour), at(13000, OpCrash, 1), at(20000, OpBurst, 0, 5),
	}}
	stats, f := Play(ep)
	require.Nil(t, f)
	require.EqualValues(t, 1, stats.Count[Expiry])
}

// The drain timeout follows the wall clock.
func TestWallClockJumpEndsADrain(t *testing.T) {
	for jump, stolen := range map[time.Duration]bool{0: false, time.Hour: true} {
		var all Stats
		for seed := range uint64(8) {
			ep := &Episode{Seed: seed, Setting: DefaultSetting(), Calm: time.Minute, Ops: []Op{
				at(0, OpStartRange, 0, VariantLanes), at(1300, OpBurst, 0, 20), at(1300, OpBurst, 0, 20, 1), at(1400, OpHang, 0, 8000),
				at(1700, OpHang, 0, 8000), at(2000, OpHang, 0, 8000), at(2100, OpStartRange, 1), at(5000, OpClock, 0, jump.Milliseconds()),
				at(6000, OpLead, 0), at(12000, OpBurst, 0, 3),
			}}
			slow(&ep.Setting)
			ep.Setting.Policy, ep.Setting.Drain = group.DrainSteal, 30*time.Second
			stats, f := Play(ep)
			require.Nil(t, f)
			all.merge(stats)
		}
		require.Equal(t, stolen, all.Count[Steal] > 0, "after a jump of %v", jump)
	}
}

func TestRandomWalkWithWallClockJumps(t *testing.T) {
	jumps := profile{name: "clock", pace: 90 * time.Millisecond, shape: func(dice, *Setting) {}, weights: [opKinds]int{OpClock: 20, OpLead: 20}}
	for seed := range uint64(20) {
		ep := walk(seed, newDice(seed, 7), &jumps)
		if _, f := Play(ep); f != nil {
			fail(t, ep, f)
		}
	}
}
