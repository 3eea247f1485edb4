package daemon

import (
	"context"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
)

// peerSearchTimeout is how long a frozen daemon holds up a round. The leader then reads the records itself.
const peerSearchTimeout = cursor.Interval / 2

// openCursors makes the loop over the groups' progress, after the cache.
func (p *process) openCursors() {
	cfg := cursor.Config{Watch: p.watch, Next: p.cache.Next, List: p.cache.List, MayCompact: p.source.MayCompact}
	if p.cfg.clustered() {
		cfg.Peers = p.searchPeers
	}
	p.cursors = cursor.New(cfg)
}

// searchPeers is the Peers of a [cursor.Config].
func (p *process) searchPeers(ctx context.Context, searches []fetch.Search) [][]fetch.NextRecord {
	ctx, cancel := context.WithTimeout(ctx, peerSearchTimeout)
	defer cancel()
	responses := queryPeers(p, func(id uint64) []fetch.NextRecord { return p.clientOf(id).Search(ctx, searches) })
	return responses()
}

// searchForPeer is the Search of an [admin.Server].
func (p *process) searchForPeer(searches []fetch.Search, offsets []admin.ViewOffset) []fetch.NextRecord {
	views := p.directory.Views()
	for _, at := range offsets {
		var b fetch.Bucket // no log is cached under this name
		if v := views.WithID(at.ID); v != nil && v.Has(at.Partition) {
			b = v.Bucket(at.Partition)
		}
		searches = append(searches, fetch.Search{Log: b.Log, Cursors: []fetch.Cursor{{Selector: b.Selector(), From: at.Offset}}})
	}
	return p.cursors.Known(searches)
}
