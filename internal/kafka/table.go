package kafka

import (
	"iter"
	"maps"
	"slices"
)

// Broker is a real broker as the daemon reaches it.
type Broker struct {
	ID   int32
	Host string
	Port int32
	Addr string // host:port, IPv6 in brackets
	Rack string
}

// Table is an immutable snapshot of the brokers of the real cluster. The zero value knows no broker.
type Table struct {
	ports      Ports
	advertised Advertised
	clusterID  string
	controller int32
	ids        []int32          // live brokers that have a port, ascending
	brokers    map[int32]Broker // live brokers, also those without a port
	holders    map[int32]int32  // port → the live broker that it leads to
	lacking    string           // which live brokers have no port, and the remedy; empty: all have one
	departed   map[int32]Broker // brokers with a port that were live earlier and are not listed now
	lookup     []int32          // the subset of ids that can be named as coordinators
}

// newTable builds a table out of the live brokers; departed keeps the last address of those that were live in prev.
func newTable(ports Ports, clusterID string, controller int32, live []Broker, prev *Table) *Table {
	t := &Table{
		ports: ports, clusterID: clusterID, controller: controller,
		brokers: make(map[int32]Broker, len(live)), departed: map[int32]Broker{}, holders: make(map[int32]int32, len(live)),
	}
	for _, b := range live {
		t.brokers[b.ID] = b
	}
	all := t.AllIDs()
	for _, id := range all {
		// The lowest id gets a shared port, so all daemons agree.
		if port, ok := ports.Port(id); ok {
			if _, taken := t.holders[port]; !taken {
				t.holders[port] = id
			}
		}
		if t.hasAddress(id) {
			t.ids = append(t.ids, id)
		}
	}
	t.lookup = t.ids
	if len(t.ids) < len(all) {
		t.lacking = ports.lacking(all, t.ids)
	}
	if prev != nil {
		for _, old := range []map[int32]Broker{prev.departed, prev.brokers} {
			for id, b := range old {
				if !ports.covers(id) {
					continue
				}
				if _, ok := t.brokers[id]; !ok {
					t.departed[id] = b
				}
			}
		}
	}
	return t
}

// Advertised holds the addresses that the daemons of a cluster have agreed to advertise. The zero value is for a single daemon.
type Advertised struct {
	// Address returns the daemon address that is advertised for a broker id; false: this daemon's. May be nil.
	Address func(id int32) (host string, port int32, ok bool)
	// Reachable reports whether every address that a client may know for a broker id, current or earlier, leads to a running daemon.
	// Such ids are preferred as group coordinators, because franz-go dials the address that it knows, however old. May be nil.
	Reachable func(id int32) bool
	// Stale reports whether clients may remember a dead daemon's address for a broker id. Such a broker has an alias. May be nil.
	Stale func(id int32) bool
	// Serving yields the host and port that each serving daemon has for a broker id. May be nil.
	Serving func(id int32) iter.Seq2[string, int32]
	// Check is called before addresses are sent to clients. It may block briefly, and may advertise other addresses. May be nil.
	Check func()
	// Isolation is set while this daemon must not name itself as the coordinator of a group.
	Isolation *Isolation
	// Others yields the host and port that each other daemon has for a broker id. Required with Isolation.
	Others func(id int32) iter.Seq2[string, int32]
	// Rack returns the rack of the daemon that is advertised for a broker id. Nil if no daemon has a rack.
	Rack func(id int32) string
}

// advertising returns a copy of the table that advertises the addresses of a.
func (t *Table) advertising(a Advertised) *Table {
	next := *t
	next.advertised, next.lookup = a, t.ids
	if a.Reachable != nil {
		next.lookup = nil
		for _, id := range t.ids {
			if next.Reachable(id) {
				next.lookup = append(next.lookup, id)
			}
		}
		if next.lookup == nil {
			next.lookup = t.ids
		}
	}
	return &next
}

// Advertised returns the address that is advertised for a broker id; false if the id has no port. It depends on the table alone, so
// that Metadata, FindCoordinator and DescribeCluster can never disagree: librdkafka and Sarama reconnect for ever when one id has two
// addresses.
func (t *Table) Advertised(id int32) (host string, port int32, ok bool) {
	if !t.hasAddress(id) {
		return "", 0, false
	}
	if t.advertised.Address != nil {
		if host, port, ok := t.advertised.Address(id); ok {
			return host, port, true
		}
	}
	return t.ports.address(id)
}

// hasAddress reports whether a broker id has a name, or a port that no other broker holds.
func (t *Table) hasAddress(id int32) bool {
	port, _ := t.ports.Port(id)
	holder, taken := t.holders[port]
	return t.ports.covers(id) && (t.ports.Template != "" || !taken || holder == id)
}

// Reachable reports whether every address that a client may know for a broker id leads to a running daemon.
func (t *Table) Reachable(id int32) bool {
	return t.advertised.Reachable == nil || t.advertised.Reachable(id)
}

// Upstream returns the real address of a broker that has a port: the current one, or the last one known when Kafka does
// not list the broker at present. A broker that is down is then refused at once by the dial, as a client of Kafka itself
// would see it, instead of being waited for.
func (t *Table) Upstream(id int32) (addr string, ok bool) {
	if !t.ports.covers(id) {
		return "", false
	}
	for _, id := range []int32{id, t.AtPortOf(id)} {
		if b, ok := t.brokers[id]; ok {
			return b.Addr, true
		}
		if b, ok := t.departed[id]; ok {
			return b.Addr, true
		}
	}
	return "", false
}

// AtPortOf returns the broker that a client reaches at this daemon's address for id. Unlike ports, names are never shared.
func (t *Table) AtPortOf(id int32) int32 {
	if t.ports.Template != "" {
		return id
	}
	return t.PortHolder(id)
}

// PortHolder returns the broker that a client reaches at the port of id. That is id itself unless ids share ports; then it is the
// port's live broker, or else a departed one.
func (t *Table) PortHolder(id int32) int32 {
	port, ok := t.ports.Port(id)
	if !ok || !t.ports.Shared {
		return id
	}
	if holder, ok := t.holders[port]; ok {
		return holder
	}
	for _, gone := range slices.Sorted(maps.Keys(t.departed)) {
		if p, ok := t.ports.Port(gone); ok && p == port {
			return gone
		}
	}
	return id
}

// IDs returns the ids of the live brokers that have a port, ascending. The caller must not change the slice.
func (t *Table) IDs() []int32 { return t.ids }

// AllIDs returns the ids of all live brokers, also of those without a port, ascending.
func (t *Table) AllIDs() []int32 { return slices.Sorted(maps.Keys(t.brokers)) }

// Broker returns a live broker; the zero value for another id.
func (t *Table) Broker(id int32) Broker { return t.brokers[id] }

// Controller returns the id that Kafka gives as its controller's.
func (t *Table) Controller() int32 { return t.controller }

// Lacking describes the live brokers that have no port, and the setting that fixes that; empty if all have one.
func (t *Table) Lacking() string { return t.lacking }

// ClusterID returns Kafka's cluster.id; empty when it is not known yet.
func (t *Table) ClusterID() string { return t.clusterID }

// Coordinator returns the broker id that stands for the coordinator of a group: the winner of rendezvous hashing over the
// live brokers that clients can reach, or over all if there are no such. It depends on the group and the ids only, so all
// daemons agree, and when a broker comes or goes only the groups that it wins or loses move. False when no broker is known.
func (t *Table) Coordinator(group string) (int32, bool) {
	if len(t.lookup) == 0 {
		return 0, false
	}
	h := fnv64a(group)
	best, bestScore := t.lookup[0], rendezvousScore(h, t.lookup[0])
	for _, id := range t.lookup[1:] {
		if s := rendezvousScore(h, id); s > bestScore {
			best, bestScore = id, s
		}
	}
	return best, true
}

// fnv64a is FNV-1a, written out because hash/fnv needs an allocation and a copy of the string.
func fnv64a(s string) uint64 {
	h := uint64(14695981039346656037)
	for i := 0; i < len(s); i++ {
		h = (h ^ uint64(s[i])) * 1099511628211
	}
	return h
}

// rendezvousScore mixes a group's hash with a broker id by the finaliser of SplitMix64. FNV alone would not do: its high
// bits hardly depend on the last bytes, so neighbouring ids would win and lose together.
func rendezvousScore(h uint64, id int32) uint64 {
	z := h + (uint64(uint32(id))+1)*0x9e3779b97f4a7c15
	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9
	z = (z ^ (z >> 27)) * 0x94d049bb133111eb
	return z ^ (z >> 31)
}

// same reports whether two tables have the same cluster, controller and live brokers.
func (t *Table) same(o *Table) bool {
	if t.clusterID != o.clusterID || t.controller != o.controller || len(t.brokers) != len(o.brokers) {
		return false
	}
	for id, b := range t.brokers {
		if o.brokers[id] != b {
			return false
		}
	}
	return true
}

// HasAddress reports whether addr is the real address of a live broker.
func (t *Table) HasAddress(addr string) bool {
	for _, b := range t.brokers {
		if b.Addr == addr {
			return true
		}
	}
	return false
}
