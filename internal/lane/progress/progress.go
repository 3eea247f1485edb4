// Package progress has the clock that says for how long a lane has made no progress. It is pure.
//
// The status, the alerts on it and the web page (package stall), the probe, the balancer and the watchdog each keep a [Clock] for what they
// watch, and differ only in the time after which they act. A whole partition counts as one lane.
//
// For example, a librdkafka consumer prefetches two minutes of work for each of two lanes, and processes them one after the other. The
// second lane has no commit for two minutes, but its clock stays at 0, because its member works through the backlog of the first. Had the
// member caught up on the first lane, or gone back to a record of the second, the clock would run.
//
// The rules are:
//
//   - The clock runs only while a member owes a commit. An idle lane, an empty group and an outage of Kafka stop it.
//   - Progress in the lane sets it back to 0.
//   - So does progress of its member through another backlog, unless the member is seen to retry or to pause the lane, or has committed a
//     record that it fetched later.
package progress

import "time"

// Look is what has happened to a lane since the last look.
type Look struct {
	Moved bool // a commit has passed its first unprocessed record, or it has none
	Owed  bool // it is known that a member could have processed that record
	Busy  bool // that member has committed within a [Backlog]
	Balks bool // it retries, pauses or has passed over this lane
}

// Resets reports whether the look sets a clock back to 0.
func (l Look) Resets() bool { return l.Moved || l.Busy && !l.Balks }

// Clock is the time for which a lane has made no progress. The zero value is that of a new lane.
type Clock struct{ Waited time.Duration }

// Tick takes a look, and the time since the one before.
func (c *Clock) Tick(elapsed time.Duration, l Look) {
	switch {
	case l.Resets():
		c.Waited = 0
	case l.Owed:
		c.Waited += elapsed
	}
}

// Backlog tells the old records of a log from those that a member which keeps up has yet to commit. It does not trust their timestamps,
// which the producer chooses. The zero value knows no old record.
type Backlog struct {
	end, next int64 // of the old records; next replaces end once it is old enough
	nextAt    time.Duration
}

// Noted returns the backlog after a look at the log end offset. Records are old once they have been there for a time.
func (b Backlog) Noted(now time.Duration, end int64, old time.Duration) Backlog {
	if now-b.nextAt < old {
		return b
	}
	return Backlog{end: b.next, next: end, nextAt: now}
}

// Has reports whether old records follow a committed offset. It allows for a transaction marker after the last record.
func (b Backlog) Has(committed int64) bool { return committed+1 < b.end }
