// Package advance lets the lag of groups that read views reach 0. A consumer commits the offset behind its last record, and a virtual
// partition shares its log with others: their records follow that offset, so its lag grows although nothing is left to read. Autoscalers
// and alerts act on that lag. The Raft leader therefore advances such offsets, up to the next record of the virtual partition or to the log
// end offset.
package advance

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/view"
)

const (
	// interval is the pause between two rounds. Offsets that have changed since the one before are left to their consumers.
	interval = 5 * time.Second
	// maxPlaces bounds the places that one round examines. An offset that it has advanced leaves space for another in the next round.
	maxPlaces = 5000
	// maxReads bounds the Fetch requests of one round, for parts of logs that no daemon has read for a consumer.
	maxReads = 16
	// stepTimeout is how long a partition without a leader may hold up each step of a round.
	stepTimeout = 2 * time.Second
)

// Place is an offset in a virtual partition.
type Place struct {
	View string `json:"view"`
	// ID is the view's. Another view of the name, or the same one after an update, has other records in its partitions.
	ID        [16]byte `json:"id"`
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"` // -1: the group has none
}

// Committed is an offset that a group has committed.
type Committed struct {
	Group string
	Place
}

// Stored is a committed offset with its history.
type Stored struct {
	Committed
	Epoch  int32 // the leader epoch that is stored with it
	Origin int64 // the offset that a client committed; it differs from Offset if that was advanced since
}

// Move replaces a committed offset.
type Move struct {
	Committed
	To    int64 // the new offset
	Epoch int32 // the leader epoch of the batch before To; -1: not known
}

// Config has the dependencies of an [Advancer]. The context that functions get ends with that of Run.
type Config struct {
	Views func() *view.Image
	// Offsets returns the committed offsets in views; nil on a node that does not lead.
	Offsets func(views []view.View) []Stored
	Source  cache.Source
	// Refresh updates the metadata of topics, from which Source takes their leaders.
	Refresh func(ctx context.Context, topics []string) error
	// Cached looks a place up in this daemon's cache, and Search reads the log for it; see [cache.Cache].
	Cached func(b fetch.Bucket, offset int64) cache.Seen
	Search func(ctx context.Context, b fetch.Bucket, offset int64, reads int) (cache.Seen, int)
	// Peers looks places up in the caches of the other daemons: one result for each daemon, in the order of the places.
	Peers func(ctx context.Context, places []Place) [][]cache.Seen
	// Move replaces committed offsets, unless a client has committed meanwhile.
	Move func([]Move)
}

// Advancer advances committed offsets.
type Advancer struct {
	cfg Config
	// before has the offsets of the round before, with the leader epoch under which each was moved; -1: it was not.
	before   map[Committed]int32
	searched map[Place]cache.Seen // how far the round before got from each place where it could not advance
	epochs   map[epochOf]cache.EpochEnd
	turn     int
}

// New returns an Advancer.
func New(cfg Config) *Advancer { return &Advancer{cfg: cfg} }

// Run works until ctx ends.
func (r *Advancer) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
			r.Round(ctx)
		}
	}
}

// Round looks at the offsets that no client has changed since the round before. Run calls it.
func (r *Advancer) Round(ctx context.Context) {
	im := r.cfg.Views()
	var offsets []Stored
	if len(im.Views) > 0 {
		offsets = r.cfg.Offsets(im.Views)
	}
	before := r.before
	r.before = make(map[Committed]int32, len(offsets))
	offsets = slices.DeleteFunc(offsets, func(o Stored) bool {
		epoch, still := before[o.Committed]
		if !still {
			epoch = -1
		}
		r.before[o.Committed] = epoch
		return !still
	})
	places := make([]Place, len(offsets))
	for i := range offsets {
		places[i] = offsets[i].Place
	}
	logs := r.bounds(ctx, im, places)
	moves, candidates := r.checkEpochs(ctx, im, logs, offsets)
	moves = append(moves, r.advance(ctx, im, logs, candidates)...)
	for _, m := range moves {
		m.Offset = m.To
		r.before[m.Committed] = logs[logOf(im, m.Place)].Epoch // no client has changed it
	}
	if len(moves) > 0 {
		r.cfg.Move(moves)
	}
}

// advance returns the moves over offsets without a record of the virtual partition.
func (r *Advancer) advance(ctx context.Context, im *view.Image, logs map[fetch.Log]cache.FetchResponse, offsets []candidate) (moves []Move) {
	searched, groups := make(map[Place]cache.Seen), make(map[Place][]candidate)
	var places, from []Place
	var epochs []int32
	for _, o := range offsets {
		b := logs[logOf(im, o.Place)]
		if groups[o.Place] = append(groups[o.Place], o); len(groups[o.Place]) > 1 || max(o.Offset, 0) >= b.High {
			continue
		}
		start := o.Place
		if start.Offset < 0 {
			start.Offset = b.LogStart
		}
		if seen, ok := r.searched[o.Place]; ok && seen.Epoch == b.Epoch && seen.To >= start.Offset {
			if searched[o.Place], start.Offset = seen, seen.To; seen.More {
				continue // nothing moves until the record is read
			}
		}
		if len(places) < maxPlaces {
			places, from, epochs = append(places, o.Place), append(from, start), append(epochs, b.Epoch)
		}
	}
	r.searched = searched
	all := r.lookUp(ctx, im, from, epochs)
	found := make(map[Place]cache.Seen)
	for i, p := range places {
		switch seen := all[i]; {
		case seen.Epoch != epochs[i]:
		case p.Offset < 0 && (seen.More || seen.To < logs[logOf(im, p)].High):
			searched[p] = seen // a first offset must be where both auto.offset.reset policies would begin
		case seen.To > p.Offset:
			found[p] = seen
		case seen.More:
			searched[p] = seen
		}
	}
	// The reading has taken time, and its leaders may be deposed by now.
	logs = r.bounds(ctx, im, slices.Collect(maps.Keys(found)))
	for _, p := range places {
		seen, moved := found[p]
		if b, ok := logs[logOf(im, p)]; !moved || !ok || b.Epoch != seen.Epoch || b.High < seen.To {
			continue
		}
		for _, o := range groups[p] {
			m := Move{o.Committed, seen.To, seen.BatchEpoch}
			if o.keepsEpoch {
				m.Epoch = o.Epoch
			}
			moves = append(moves, m)
		}
		if p.Offset = seen.To; seen.More {
			searched[p] = seen
		}
	}
	return moves
}

// lookUp finds out how far there is no record behind each place, in the log of the given leader epoch: from the caches of the
// daemons, else from Kafka.
func (r *Advancer) lookUp(ctx context.Context, im *view.Image, places []Place, epochs []int32) []cache.Seen {
	all := make([]cache.Seen, len(places))
	take := func(i int, seen cache.Seen) {
		if seen.Epoch == epochs[i] && seen.Better(all[i]) {
			all[i] = seen
		}
	}
	unknown := func(i int) bool { return !all[i].More && all[i].To <= places[i].Offset }
	var open []int
	var missing []Place
	for i, p := range places {
		all[i] = cache.Unseen(p.Offset)
		if take(i, r.cfg.Cached(im.Named(p.View).Bucket(p.Partition), p.Offset)); unknown(i) {
			open, missing = append(open, i), append(missing, p)
		}
	}
	if len(open) == 0 {
		return all
	}
	for _, peer := range r.cfg.Peers(ctx, missing) {
		for j := range min(len(open), len(peer)) {
			take(open[j], peer[j])
		}
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	reads := maxReads
	r.turn++ // a place that takes all the reads or all the time must not come first in every round
	for j := range open {
		if i := open[(j+r.turn)%len(open)]; unknown(i) && reads > 0 && ctx.Err() == nil {
			var seen cache.Seen
			seen, reads = r.cfg.Search(ctx, im.Named(places[i].View).Bucket(places[i].Partition), places[i].Offset, reads)
			take(i, seen)
		}
	}
	return all
}
