// Package rest brings the lag of groups that read views to rest at 0. A consumer commits the offset behind the last record that it got, and a
// virtual partition shares its log with others: their records come behind that offset, and its lag grows although nothing is left to read.
// Autoscalers and alarms go by that. So the node that leads moves such offsets on, up to the next record of the virtual partition or to the
// end of the log.
package rest

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/kafka/feed"
	"github.com/coordinatord/coordinatord/internal/kafka/view"
)

const (
	// every is the pause between two rounds. Offsets that have changed since the one before are left to their consumers.
	every = 5 * time.Second
	// mostPlaces bounds what one round looks at. What it has moved does not come again in the next.
	mostPlaces = 5000
	// mostReads bounds for how much of the logs one round asks Kafka, where no daemon has read them for a consumer.
	mostReads = 16
)

// Place is an offset in a virtual partition.
type Place struct {
	View string `json:"view"`
	// ID is the view's. Another view of the name, or the same one after an update, has other records in its partitions.
	ID        [16]byte `json:"id"`
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"`
}

// Committed is an offset that a group has committed.
type Committed struct {
	Group string
	Place
}

// Move says that there is nothing for a group from a committed offset up to another one.
type Move struct {
	Committed
	To    int64
	Epoch int32 // of the leader that has told so
}

// Config says what a [Rester] works with. The context that functions get ends with that of Run.
type Config struct {
	Views func() *view.Image
	// Offsets returns what groups have committed for views; nil on a node that does not lead.
	Offsets func(views []view.View) []Committed
	// Ends returns where the logs of a topic's partitions end, -1 where that is not known.
	Ends func(ctx context.Context, v *view.View) []int64
	// Cached returns what this daemon knows of a place, and Search reads the log for it; see [feed.Feeds].
	Cached func(v *view.View, partition int32, offset int64) feed.Seen
	Search func(ctx context.Context, v *view.View, partition int32, offset int64, reads int) (feed.Seen, int)
	// Ask returns what the other daemons know: for each of them the answers in the order of the places.
	Ask func(ctx context.Context, places []Place) [][]feed.Seen
	// Move moves committed offsets on, unless somebody has committed meanwhile.
	Move func([]Move)
}

// Rester moves offsets on.
type Rester struct {
	cfg    Config
	before map[Committed]struct{} // committed, in the round before
	busy   map[Place]struct{}     // places with an unread record: nothing moves until the next commit
}

// New returns a Rester.
func New(cfg Config) *Rester { return &Rester{cfg: cfg} }

// Run works until ctx ends.
func (r *Rester) Run(ctx context.Context) {
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			r.round(ctx)
		}
	}
}

// round looks at the offsets that nobody has changed since the round before.
func (r *Rester) round(ctx context.Context) {
	im := r.cfg.Views()
	var offsets []Committed
	if len(im.Views) > 0 {
		offsets = r.cfg.Offsets(im.Views)
	}
	now, busy := make(map[Committed]struct{}, len(offsets)), make(map[Place]struct{})
	groups := make(map[Place][]Committed)
	var places []Place
	ends := make(map[string][]int64)
	for _, o := range offsets {
		now[o] = struct{}{}
		if _, still := r.before[o]; !still {
			continue
		}
		if _, ok := r.busy[o.Place]; ok {
			busy[o.Place] = struct{}{}
			continue
		}
		if of := groups[o.Place]; of != nil {
			groups[o.Place] = append(of, o)
			continue
		}
		if len(places) == mostPlaces || !r.isBehind(ctx, im, o.Place, ends) {
			continue
		}
		groups[o.Place], places = []Committed{o}, append(places, o.Place)
	}
	r.before, r.busy = now, busy
	if len(places) == 0 {
		return
	}
	var moves []Move
	for i, seen := range r.see(ctx, im, places) {
		if seen.More {
			next := places[i]
			next.Offset = seen.To
			busy[next] = struct{}{}
		}
		if seen.To <= places[i].Offset {
			continue
		}
		for _, o := range groups[places[i]] {
			moves = append(moves, Move{o, seen.To, seen.Epoch})
			o.Offset = seen.To
			now[o] = struct{}{} // it is we who change it
		}
	}
	if len(moves) > 0 {
		r.cfg.Move(moves)
	}
}

// isBehind tells whether the log goes on behind a place.
func (r *Rester) isBehind(ctx context.Context, im *view.Image, p Place, ends map[string][]int64) bool {
	v := im.Named(p.View)
	if v == nil || !v.Has(p.Partition) {
		return false
	}
	of, asked := ends[v.Topic]
	if !asked {
		of = r.cfg.Ends(ctx, v)
		ends[v.Topic] = of
	}
	at := int(v.Real(p.Partition))
	return at < len(of) && p.Offset < of[at]
}

// see finds out how far there is nothing behind each place: from what the daemons have read for consumers, else from Kafka.
func (r *Rester) see(ctx context.Context, im *view.Image, places []Place) []feed.Seen {
	all := make([]feed.Seen, len(places))
	var open []int
	for i, p := range places {
		if all[i] = r.cfg.Cached(im.Named(p.View), p.Partition, p.Offset); !known(all[i], p) {
			open = append(open, i)
		}
	}
	if len(open) > 0 {
		asked := make([]Place, len(open))
		for j, i := range open {
			asked[j] = places[i]
		}
		for _, answers := range r.cfg.Ask(ctx, asked) {
			for j, i := range open {
				if j < len(answers) && (answers[j].To > all[i].To || answers[j].More && answers[j].To == all[i].To) {
					all[i] = answers[j]
				}
			}
		}
	}
	reads := mostReads
	for _, i := range open {
		if p := places[i]; !known(all[i], p) && reads > 0 {
			all[i], reads = r.cfg.Search(ctx, im.Named(p.View), p.Partition, p.Offset, reads)
		}
	}
	return all
}

func known(s feed.Seen, p Place) bool { return s.More || s.To > p.Offset }
