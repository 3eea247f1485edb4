package kafka

import (
	"fmt"
	"slices"
)

// Aliases are broker ids from firstAlias to 2 × firstAlias - 1.
const firstAlias = 1_000_000_000

// aliasAt derives an alias from an address, so that all daemons agree on it and it never has another address.
func aliasAt(host string, port int32) int32 {
	return firstAlias + int32(fnv64a(fmt.Sprintf("%s:%d", host, port))%firstAlias)
}

// Alias returns a second id for a live broker's advertised address, while clients may remember a dead daemon's address for the
// broker's own id. A client that is given the alias as its coordinator cannot use the remembered address (ADR 22).
func (t *Table) Alias(id int32) (alias int32, ok bool) {
	if _, live := t.brokers[id]; !live || t.advertised.Stale == nil || !t.advertised.Stale(id) {
		return 0, false
	}
	host, port, ok := t.Advertised(id)
	alias = aliasAt(host, port)
	_, taken := t.brokers[alias]
	return alias, ok && !taken
}

// AnyAlias tells whether [Table.Alias] has an alias for some broker.
func (t *Table) AnyAlias() bool {
	return t.advertised.Stale != nil && slices.ContainsFunc(t.ids, t.advertised.Stale)
}

// Spares returns the aliases of Kafka's only broker at the daemons that are not advertised for it. With more brokers there are
// none, because clients then know several daemons anyway.
func (t *Table) Spares() (spares []Broker) {
	if len(t.ids) != 1 || t.advertised.Serving == nil {
		return nil
	}
	advertisedHost, advertisedPort, _ := t.Advertised(t.ids[0])
	for host, port := range t.advertised.Serving(t.ids[0]) {
		spare := Broker{ID: aliasAt(host, port), Host: host, Port: port}
		if (host != advertisedHost || port != advertisedPort) && spare.ID != t.ids[0] && !slices.Contains(spares, spare) {
			spares = append(spares, spare)
		}
	}
	return spares
}

// IsAlias tells whether alias stands for this daemon's port of a broker, even if it is no longer advertised.
func (t *Table) IsAlias(alias, broker int32) bool {
	port, ok := t.ports.Port(broker)
	return ok && alias == aliasAt(t.ports.Host, port)
}

// CheckAdvertised returns once the table advertises no daemon whose process is known to have ended. In a cluster it takes a
// round trip to the other daemons.
func (d *Directory) CheckAdvertised() {
	if check := d.Table().advertised.Check; check != nil {
		check()
	}
}
