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

// Alias returns a second id and address for a live broker, while clients may remember a dead daemon's address for the broker's own id.
// A client that is given the alias as its coordinator cannot use the remembered address (ADR 22).
func (t *Table) Alias(id int32) (alias Broker, ok bool) {
	if _, live := t.brokers[id]; !live || t.advertised.Stale == nil || !t.advertised.Stale(id) {
		return Broker{}, false
	}
	all := t.aliases(id)
	if len(all) == 0 {
		return Broker{}, false
	}
	return all[int(id)%len(all)], true
}

// AnyAlias reports whether some broker needs an alias.
func (t *Table) AnyAlias() bool {
	return t.advertised.Stale != nil && slices.ContainsFunc(t.ids, t.advertised.Stale)
}

// StandbyAliases returns all aliases of Kafka's only broker. With more brokers there are none, because clients then know several daemons anyway.
func (t *Table) StandbyAliases() []Broker {
	if len(t.ids) != 1 {
		return nil
	}
	return t.aliases(t.ids[0])
}

// aliases returns a broker's ports at the daemons that are not advertised for it. The advertised address must not have a second id:
// librdkafka 2.0 renames the broker that it knows at that address, and then finds no leader for the broker's partitions.
func (t *Table) aliases(id int32) (all []Broker) {
	advertisedHost, advertisedPort, ok := t.Advertised(id)
	if !ok || t.advertised.Serving == nil {
		return nil
	}
	for host, port := range t.advertised.Serving(id) {
		alias := Broker{ID: aliasAt(host, port), Host: host, Port: port}
		_, taken := t.brokers[alias.ID]
		if (host != advertisedHost || port != advertisedPort) && !taken && !slices.Contains(all, alias) {
			all = append(all, alias)
		}
	}
	return all
}

// IsAlias reports whether alias stands for this daemon's port of a broker, even if it is no longer advertised.
func (t *Table) IsAlias(alias, broker int32) bool {
	matches := func(host string, port int32, ok bool) bool { return ok && alias == aliasAt(host, port) }
	return matches(t.ports.address(broker)) || matches(t.ports.portAddress(broker))
}

// CheckAdvertised returns once the table advertises no daemon whose process is known to have ended. In a cluster it takes a
// round trip to the other daemons.
func (d *Directory) CheckAdvertised() {
	if check := d.Table().advertised.Check; check != nil {
		check()
	}
}
