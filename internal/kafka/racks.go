package kafka

// Racks returns the racks of the live brokers and of those that were live earlier, by id.
func (t *Table) Racks() map[int32]string {
	racks := make(map[int32]string, len(t.brokers)+len(t.departed))
	for _, brokers := range []map[int32]Broker{t.departed, t.brokers} {
		for id, b := range brokers {
			racks[id] = b.Rack
		}
	}
	return racks
}

// DaemonRack returns the rack of the daemon that is advertised for a broker id, and false if no daemon of the cluster has a rack.
func (t *Table) DaemonRack(id int32) (rack string, ok bool) {
	if t.advertised.Rack == nil {
		return "", false
	}
	return t.advertised.Rack(id), true
}
