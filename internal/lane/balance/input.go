package balance

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Input describes members that subscribe to the same topics, and their pieces.
type Input struct {
	Now       time.Duration
	Members   []Member // ties go to the earlier one
	Columns   []Column
	MaxOwners int  // of one column; at least 1
	NoSearch  bool // the members report their slow keys themselves
	// AtRate says that the group is served as much as its limit allows, so that no division would end a backlog sooner.
	AtRate bool
	// MaySplit is asked before a piece is halved, and may count the numbers that this uses. nil allows all.
	MaySplit func(column int, r keyrange.Range) bool
	// Scarce reports whether the halves of a piece would use up numbers, so that others are halved first. It may be nil.
	Scarce func(column int, r keyrange.Range) bool
}

// Member is a candidate owner of pieces.
type Member struct {
	Worker    keyrange.Worker // not 0, unique
	WholeOnly bool            // it holds no part of a partition
	// CommittedAt is the last commit that its pieces show; 0: none since its last assignment.
	CommittedAt time.Duration
	// Patience is the time within which it must follow a rebalance, or is removed; 0: any.
	Patience time.Duration
	// Unknown says that the lookups of its pieces have failed.
	Unknown bool
	// Absent says that it has not taken pieces which it was to get, and has not polled since.
	Absent bool
	// Overhead is the time that it takes for a response of any size, as its gateway has measured it; 0: none is known.
	Overhead time.Duration
}

// Column is a partition, or the partitions of one number in joined topics, which have the same cut and the same owners.
type Column struct {
	Logs       []*Log  // at least one; the first identifies the column
	Pieces     []Piece // ascending; they cover each slot once that is not parked
	Splittable bool    // now
	Limited    bool    // it will not be split further, even if it is hot
}

// Piece is a range of a column.
type Piece struct {
	Range keyrange.Range
	Owner keyrange.Worker // 0: none
	// Next has, for each log, the offset from which the piece has unprocessed records.
	Next []int64
	// Delay is the age of the oldest of them at the owner's last commit; without a commit, now.
	Delay time.Duration
	// ManyKeys says that they have several keys. It counts only in a log without a profile.
	ManyKeys bool
	// KeepCut forbids halving it.
	KeepCut bool
}

// records estimates the records of a piece that are pending, or arrive within a time.
func (c *Column) records(p *Piece, now, within time.Duration) (pending, arriving float64) {
	for i, l := range c.Logs {
		pending += l.Profile.Count(p.Range, p.Next[i], l.End())
		arriving += l.Profile.Count(p.Range, l.End(), l.endAfter(now, within))
	}
	return pending, arriving
}

func (c *Column) behind() bool { return slices.ContainsFunc(c.Logs, (*Log).Behind) }

// Loads returns the work in each of n equal ranges of slots, in hundredths of a record. n is a power of two.
func (c *Column) Loads(now time.Duration, n int) []uint64 {
	loads, size := make([]uint64, n), keyrange.Whole().Size()/uint64(n)
	for _, p := range c.Pieces {
		for bin := uint64(p.Range.Lo) / size; bin*size <= uint64(p.Range.Hi); bin++ {
			part := Piece{Range: p.Range.Overlap(keyrange.Range{Lo: uint32(bin * size), Hi: uint32((bin+1)*size - 1)}), Next: p.Next}
			pending, arriving := c.records(&part, now, minHorizon)
			loads[bin] += uint64(100 * (pending + arriving))
		}
	}
	return loads
}

func (l *Log) endAfter(now, d time.Duration) int64 {
	return l.End() + int64(l.growth(now)*d.Seconds())
}

// heaviest returns the part of those records that cannot be divided because they have one key, from 0 to 1.
func (c *Column) heaviest(p *Piece, now, within time.Duration) float64 {
	var key, all float64
	for i, l := range c.Logs {
		end := l.endAfter(now, within)
		n := l.Profile.Count(p.Range, p.Next[i], end)
		key += n * l.Profile.heaviest(p.Range, p.Next[i], end)
		all += n
		if l.Profile == nil && !p.ManyKeys {
			key += n
		}
	}
	if all == 0 {
		return 1
	}
	return key / all
}

// place names a range of a column across inputs.
type place struct {
	log *Log
	r   keyrange.Range
}
