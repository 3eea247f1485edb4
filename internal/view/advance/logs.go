package advance

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/view"
)

// logOf returns the real partition of a place; the zero value if there is none.
func logOf(im *view.Image, p Place) fetch.Log {
	v := im.Named(p.View)
	if v == nil || v.ID != p.ID || !v.Has(p.Partition) {
		return fetch.Log{}
	}
	return v.Bucket(p.Partition).Log
}

// bounds requests the bounds of the logs behind places from their current leaders. Logs whose request fails are missing.
func (r *Advancer) bounds(ctx context.Context, im *view.Image, places []Place) map[fetch.Log]cache.FetchResponse {
	logs, topics := make(map[fetch.Log]struct{}), make(map[string]struct{})
	for _, p := range places {
		if log := logOf(im, p); log.Topic != "" {
			logs[log], topics[log.Topic] = struct{}{}, struct{}{}
		}
	}
	if len(logs) == 0 {
		return nil
	}
	// An error may affect only one topic of many, so Bounds decides.
	refresh, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if r.cfg.Refresh(refresh, slices.Collect(maps.Keys(topics))) != nil && refresh.Err() != nil {
		return nil
	}
	ctx, cancel = context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	all := make(map[fetch.Log]cache.FetchResponse, len(logs))
	var mu sync.Mutex
	var requests sync.WaitGroup
	for log := range logs { // all at once, so that the source can batch them
		requests.Go(func() {
			if a := r.cfg.Source.Bounds(ctx, cache.BoundsRequest{Log: log, LogStart: true}); a.Code == 0 {
				mu.Lock()
				defer mu.Unlock()
				all[log] = a
			}
		})
	}
	requests.Wait()
	return all
}

// epochOf names the batches of one epoch in the log of a leader.
type epochOf struct {
	fetch.Log
	leader, batch int32
}

// checkEpochs compares the leader epochs of offsets with the present logs. It takes back advances over offsets that a new leader has
// truncated: its log may have records of the virtual partition there, and only some clients check the epoch of a committed offset.
// The other offsets are returned.
func (r *Advancer) checkEpochs(ctx context.Context, im *view.Image, logs map[fetch.Log]cache.FetchResponse, offsets []Stored) (moves []Move, checked []candidate) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	before := r.epochs
	r.epochs = make(map[epochOf]cache.EpochEnd)
	for _, o := range offsets {
		log := logOf(im, o.Place)
		b, ok := logs[log]
		if !ok {
			continue
		}
		if o.Epoch < 0 || o.Epoch >= b.Epoch {
			checked = append(checked, candidate{Stored: o})
			continue
		}
		of := epochOf{log, b.Epoch, o.Epoch}
		end, ok := r.epochs[of]
		if !ok {
			if end, ok = before[of]; !ok || end.Code != 0 {
				end = r.cfg.Source.EpochEnd(ctx, log, o.Epoch)
			}
			r.epochs[of] = end
		}
		exact := end.BatchEpoch == o.Epoch // else the logs may have parted in any earlier epoch
		switch {
		case end.Code != 0:
		case end.End < 0, exact && end.End >= o.Offset:
			checked = append(checked, candidate{Stored: o})
		case o.Origin == o.Offset || r.before[o.Committed] == b.Epoch:
			checked = append(checked, candidate{Stored: o, keepsEpoch: true})
		case exact:
			moves = append(moves, Move{o.Committed, max(end.End, o.Origin), o.Epoch})
		case o.Origin >= 0:
			moves = append(moves, Move{o.Committed, o.Origin, o.Epoch})
		default:
			moves = append(moves, Move{o.Committed, b.LogStart, -1})
		}
	}
	return moves, checked
}

// candidate is an offset that may be advanced.
type candidate struct {
	Stored
	// keepsEpoch says that the client's own offset lies beyond the end of its epoch. The client must still find the truncation by that
	// epoch. The offset is not lowered for it, since some clients commit epochs that mean nothing.
	keepsEpoch bool
}
