package trust

import (
	"maps"
	"time"
)

// One fetch of a partition or a lane can be minutes of work, and many clients neither fetch nor process their others meanwhile. That
// is no reason to warn of them. Remedies do not wait, since a member with a backlog may also be unable to see its lanes.

// backlogAge is how long a record must have waited to count as a backlog, rather than as the rest of a poll.
const backlogAge = 5 * time.Second

// Busy tells when a member last worked through the backlog of a partition or a lane, which P names. The zero value never has.
type Busy[P comparable] struct {
	at, sweptAt time.Duration
	ends        map[P]seenEnd // those that its commits have yet to reach
}

// seenEnd is a log end offset that came with a commit.
type seenEnd struct {
	at       time.Duration
	offset   int64
	nearedAt time.Duration // the last commit towards it
}

// Advanced takes a commit that moves a partition or a lane forward to an offset. end is a recent log end offset, or negative.
func (b *Busy[P]) Advanced(now time.Duration, partition P, offset, end int64) {
	b.sweep(now)
	switch seen := b.ends[partition]; {
	case offset < seen.offset:
		b.ends[partition] = seenEnd{seen.at, seen.offset, now}
		if now >= seen.at+backlogAge {
			b.at = now
		}
	case offset >= end:
		delete(b.ends, partition)
	default:
		if b.ends == nil {
			b.ends = make(map[P]seenEnd)
		}
		b.ends[partition] = seenEnd{now, end, now}
	}
}

// sweep drops the ends that no commit has neared for long. Most are of lanes that have gone, or have another owner.
func (b *Busy[P]) sweep(now time.Duration) {
	if now >= b.sweptAt+LongPatience {
		b.sweptAt = now
		maps.DeleteFunc(b.ends, func(_ P, seen seenEnd) bool { return now > seen.nearedAt+LongPatience })
	}
}

// Excuse counts the member as busy now, for a cause outside its application.
func (b *Busy[P]) Excuse(now time.Duration) { b.at = now }

// Unexcused returns the part of a wait for the member that has passed since it was last busy, or all of a wait that has reached
// [LongPatience].
func (b *Busy[P]) Unexcused(now, wait time.Duration) time.Duration {
	if b.at == 0 || wait >= LongPatience {
		return wait
	}
	return min(wait, now-b.at)
}
