package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/internal/ops/attention"
)

// The paths of the groups that need attention, and of those with parked keys.
const (
	AttentionPath = "/v1/attention"
	ParkedPath    = "/v1/parked"
)

const (
	maxAttentionItems = 10_000
	// The list takes a pass over all groups, and each open web page asks for it. So it is reused for longer the more groups there are.
	reusePerGroup, maxReuse = 50 * time.Microsecond, 5 * time.Second
)

// Attention is the response at [AttentionPath].
type Attention struct {
	attention.List
	GroupsByState map[string]int `json:"groups_by_state"` // all whose home is the daemon
}

type attentionCache struct {
	last atomic.Pointer[cachedAttention]
}

type cachedAttention struct {
	Attention
	expires time.Time
}

func (c *attentionCache) get(ctx context.Context, src Source) (Attention, error) {
	if last := c.last.Load(); last != nil && time.Now().Before(last.expires) {
		return last.Attention, nil
	}
	a, err := src.Attention(ctx)
	if err != nil {
		return a, err
	}
	var reuse time.Duration
	for _, n := range a.GroupsByState {
		reuse += time.Duration(n) * reusePerGroup
	}
	c.last.Store(&cachedAttention{a, time.Now().Add(min(reuse, maxReuse))})
	return a, nil
}

func (h *handlers) attention(w http.ResponseWriter, r *http.Request) {
	limit := maxAttentionItems
	if query := r.URL.Query(); query.Has("limit") {
		n, err := strconv.Atoi(query.Get("limit"))
		if err != nil || n < 0 || n > limit {
			write(w, http.StatusBadRequest, Problem{fmt.Sprintf("limit is a number from 0 to %d, not %q", limit, query.Get("limit"))})
			return
		}
		limit = n
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	a, err := h.attentionCache.get(ctx, h.src)
	if err != nil {
		h.fail(w, r, err)
		return
	}
	write(w, http.StatusOK, Attention{a.First(limit), a.GroupsByState})
}

func (h *handlers) parkedGroups(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	list, err := h.src.ParkedGroups(ctx)
	h.respond(w, r, list, err)
}
