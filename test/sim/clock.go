package sim

import (
	"time"
	"unsafe"
)

// dawn is when virtual time begins. Like the result of time.Now it has a monotonic reading, which only time.Now can supply.
var dawn = func() time.Time {
	now := time.Now() //nolint:forbidigo // the result does not depend on it
	return now.Add(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Sub(now))
}()

// time is the reading of the coordinator's clock.
func (w *world) time() time.Time { return shiftWallClock(dawn.Add(w.now), w.wallClockError) }

// since returns the virtual time of a reading, by the monotonic clock.
func (w *world) since(t time.Time) time.Duration { return t.Sub(dawn) }

// shiftWallClock changes the wall clock reading of t and keeps its monotonic reading, as a jump of the system clock does. Package
// time has no function for that; TestShiftWallClock checks the layout that this one relies on.
func shiftWallClock(t time.Time, by time.Duration) time.Time {
	type layout struct {
		_         uint64
		monotonic int64
	}
	shifted := t.Add(by)
	(*layout)(unsafe.Pointer(&shifted)).monotonic -= int64(by)
	return shifted
}
