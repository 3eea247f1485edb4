package trust

import (
	"slices"
	"strings"
	"time"
)

// Pace is how a group committed before its split.
type Pace struct {
	Commits    bool          // it was seen to commit
	Interval   time.Duration // between commits that made progress, in whole milliseconds; 0: not known
	StoodStill bool          // it had a backlog, and its next commit was overdue
}

// CommitMeter measures a group's commit interval. It follows one member, so that it costs the commits of the others next to nothing.
// The zero value has seen no commit.
type CommitMeter struct {
	member     string
	generation int32
	sum        int64
	at         time.Duration    // of the member's last commit that differed from the one before
	gaps       [4]time.Duration // the latest times between two such commits of one generation
	measured   int
	starved    bool // the member may have lacked records since its last commit
}

// Follows reports whether [CommitMeter.Add] wants a commit.
func (c *CommitMeter) Follows(member string, generation int32, now time.Duration) bool {
	return member != "" && (member == c.member || c.member == "" || generation > c.generation || now-c.at > LongPatience)
}

// Add takes a commit, of which sum is the sum of the offsets.
func (c *CommitMeter) Add(member string, generation int32, sum int64, now time.Duration) {
	switch {
	case member != c.member:
		c.member = strings.Clone(member)
	case sum == c.sum:
		return
	case generation != c.generation: // commits at revocations say nothing of the interval
	case c.starved:
	case now-c.at < burst:
		c.sum = sum
		return
	default:
		c.gaps[c.measured%len(c.gaps)] = now - c.at
		c.measured++
	}
	c.generation = generation
	c.sum = sum
	c.at = now
	c.starved = false
}

// Interrupt leaves out the time up to the next commit, because the daemon has withheld records in it.
func (c *CommitMeter) Interrupt() { c.starved = true }

const (
	// burst is the time within which commits count as one: some applications commit each partition by itself.
	burst = 200 * time.Millisecond
	// handOverTime is how long a working group may be without a commit because its partition is being split.
	handOverTime = 5 * time.Second
)

// Pace returns the pace up to now. backlog says that the group has unprocessed records.
func (c *CommitMeter) Pace(now time.Duration, backlog bool) Pace {
	p := Pace{Commits: c.member != ""}
	if c.measured >= 2 { // a revocation may have cut one short
		p.Interval = min(slices.Max(c.gaps[:]), maxPatience).Truncate(time.Millisecond)
		p.StoodStill = backlog && now-c.at > 2*p.Interval+handOverTime
	}
	return p
}
