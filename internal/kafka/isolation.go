package kafka

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// detourTurn is how long coordinator lookups of one key return the same daemon. librdkafka repeats its lookup while it connects, and
// would start over at each different response.
const detourTurn = 7 * time.Second

// Isolation is the state of a daemon that has had no leader for too long. Clients may reach daemons that it does not, so it names
// those as coordinators. Its methods are safe for concurrent use.
type Isolation struct {
	since time.Time

	mu        sync.Mutex
	named     map[int32]Broker // aliases that lookups have named, by id
	producers map[uint64]bool  // hashes of transactional ids; see DetourProducer
}

// maxDetouredProducers bounds memory. A forgotten producer is refused once more.
const maxDetouredProducers = 1 << 16

// NewIsolation returns the state of an isolation that begins at now.
func NewIsolation(now time.Time) *Isolation {
	return &Isolation{since: now, named: map[int32]Broker{}, producers: map[uint64]bool{}}
}

// Isolated reports whether this daemon must not name itself as the coordinator of a group.
func (t *Table) Isolated() bool { return t.advertised.Isolation != nil }

// Detour returns a broker's port at another daemon, as the coordinator of key while this daemon is isolated. The other daemons take
// turns. The result has the broker's id if that is advertised at the address, and else an alias. False: no daemon has another address.
func (t *Table) Detour(id int32, key string, now time.Time) (Broker, bool) {
	isolation := t.advertised.Isolation
	if isolation == nil {
		return Broker{}, false
	}
	var all []Broker
	for host, port := range t.advertised.Others(id) {
		all = append(all, Broker{ID: aliasAt(host, port), Host: host, Port: port})
	}
	if len(all) == 0 {
		return Broker{}, false
	}
	b := all[(fnv64a(key)+uint64(now.Sub(isolation.since)/detourTurn))%uint64(len(all))]
	if host, port, _ := t.Advertised(id); host == b.Host && port == b.Port {
		b.ID = id
		return b, true
	}
	isolation.mu.Lock()
	defer isolation.mu.Unlock()
	isolation.named[b.ID] = b
	return b, true
}

// Detours returns the aliases that Detour has named, ascending by id. Metadata must list them, as some clients take only the id from a
// lookup.
func (t *Table) Detours() []Broker {
	isolation := t.advertised.Isolation
	if isolation == nil {
		return nil
	}
	isolation.mu.Lock()
	defer isolation.mu.Unlock()
	return slices.SortedFunc(maps.Values(isolation.named), func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
}

// DetourProducer notes, for the rest of the isolation, that a transactional id needs a leader.
func (t *Table) DetourProducer(id string) {
	isolation := t.advertised.Isolation
	if isolation == nil {
		return
	}
	isolation.mu.Lock()
	defer isolation.mu.Unlock()
	if len(isolation.producers) >= maxDetouredProducers {
		clear(isolation.producers)
	}
	isolation.producers[fnv64a(id)] = true
}

// ProducerDetoured reports whether DetourProducer was called for a transactional id.
func (t *Table) ProducerDetoured(id string) bool {
	isolation := t.advertised.Isolation
	if isolation == nil {
		return false
	}
	isolation.mu.Lock()
	defer isolation.mu.Unlock()
	return isolation.producers[fnv64a(id)]
}

// RedirectShareGroups redirects the share groups that Kafka lists. They need no leader among the daemons, but FindCoordinator does not
// distinguish them from other groups. A broker that does not respond is skipped.
func (d *Directory) RedirectShareGroups(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, d.Patience(retryTimeout))
	defer cancel()
	const share = "share"
	req := kmsg.NewPtrListGroupsRequest()
	req.TypesFilter = []string{share}
	for _, shard := range d.client.RequestSharded(ctx, req) {
		resp, ok := shard.Resp.(*kmsg.ListGroupsResponse)
		if !ok || shard.Err != nil {
			continue
		}
		for _, g := range resp.Groups {
			if strings.EqualFold(g.GroupType, share) { // older brokers ignore the filter
				d.redirects.Add(g.Group, time.Now())
			}
		}
	}
}
