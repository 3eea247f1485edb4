// Package cursor is the Raft leader's one loop over the progress of all groups. For each cursor it finds the next unprocessed record and its
// age, and for each position that a group relies on, whether the log still has it.
//
// The loop decides nothing. Its clients advance the offsets of views, and advance, balance and merge lanes.
//
// A search takes the cheapest source that has the answer: the bounds of the log, an earlier round, this daemon's cache, the caches of the
// other daemons, and last a read from Kafka. So an idle group costs no request of its own.
package cursor

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Query asks about one log, usually for one group.
type Query struct {
	Log fetch.Log
	// Committed leaves out aborted records, and ends the searches at the last stable offset.
	Committed bool
	// CheckRead fails the query if the daemon's user may not read the log, even if nothing has to be read.
	CheckRead bool
	// Cursors with a negative offset begin at the log start.
	Cursors []fetch.Cursor
	// List is how many of the next records of each cursor are wanted. The cursors must be of key ranges.
	List int
	// Evidence has positions that a daemon has seen the log reach, and EvidenceAt is when they last held; see [watch.Watch.Judge].
	Evidence   []keyrange.Position
	EvidenceAt time.Time
}

// Result answers a [Query]. All of it describes one and the same log.
type Result struct {
	Code int16 // Kafka's; 0: the other fields count
	// Bounds were requested after the query was made, and cover each offset that a cursor can advance to. Stable counts only for a
	// query with Committed.
	Bounds   watch.Bounds
	Next     []Next           // by Query.Cursors
	Records  [][]fetch.Record // likewise, with Query.List; each list has no gap, but may end early
	Verdicts []watch.Verdict  // by Query.Evidence; none has an error code
}

// Next is the result for a cursor. Without Found, the search has reached the end of the log, or deleted offsets, or goes on in a later round.
type Next struct {
	fetch.NextRecord
	// Arrived is when the log was first seen to reach beyond Offset; zero if that is not known, or it does not.
	Arrived time.Time
}

// Client returns the queries of a round, none on a follower, and the function that takes their results. take gets indexes into queries, in a
// few calls so that a slow broker delays no other. A query gets no result while the client's lookup of its log from an earlier round is
// still running. The calls of one client and of its take functions never overlap.
type Client func() (queries []Query, take func(indexes []int, results []Result))

// Watch is the part of [watch.Watch] that the loop uses.
type Watch interface {
	Bounds(ctx context.Context, log fetch.Log, need watch.Need) watch.Bounds
	BoundsOf(ctx context.Context, logs []fetch.Log, need watch.Need, found func(i int, b watch.Bounds))
	Judge(ctx context.Context, log fetch.Log, p keyrange.Position, seen time.Time) watch.Verdict
	Arrival(log fetch.Log, offset int64) (at time.Time, known bool)
	Readable(ctx context.Context, log fetch.Log) (code int16)
}

// Config has the dependencies of a [Loop].
type Config struct {
	Watch Watch
	// Next is [cache.Cache.Next], and MayCompact that of [cache.Source].
	Next       func(ctx context.Context, s fetch.Search, effort cache.Effort) ([]fetch.NextRecord, int16)
	MayCompact func(log fetch.Log) bool
	// List is [cache.Cache.List].
	List func(ctx context.Context, log fetch.Log, committed bool, from fetch.Cursor, most int, effort cache.Effort) []fetch.Record
	// Peers returns the results of [Loop.Known] at each other daemon that responds in time. nil: there is no other daemon.
	Peers func(ctx context.Context, searches []fetch.Search) [][]fetch.NextRecord
}
