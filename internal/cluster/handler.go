package cluster

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/cluster/replicated"
	"github.com/coordinatord/coordinatord/raftstore"
)

var kind = replicated.Kind[nodes.Image]{
	Name: "the nodes", Key: nodes.CopyKey, Is: nodes.IsRecord, Append: nodes.Append, Decode: nodes.Decode,
	Follows: (*nodes.Image).Follows,
}

// Handler wraps the groups' handler and takes the registry's records out of the log.
func (r *Registry) Handler(groups raftstore.Handler) raftstore.Handler {
	return handler{r.image.Handler(groups), r}
}

type handler struct {
	raftstore.Handler
	r *Registry
}

// Lead implements raftstore.Handler.
func (h handler) Lead(term uint64) {
	r := h.r
	r.mu.Lock()
	r.leadingSince = time.Now()
	clear(r.since)
	clear(r.replacedAt)
	r.mu.Unlock()
	h.Handler.Lead(term)
	r.Replan()
}
