package nodes

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A node announces its rack and its role among its settings. The rack is part of the key, because nodes must
// agree on the value of a key that they share.
const (
	rackPrefix = "rack."
	dataRole   = "role.data"
)

// Racks has the racks of brokers, by id. Without it the placement ignores racks.
type Racks map[int32]string

// Warning tells an operator that no broker is in a daemon's rack. It is empty if one is, without a rack, and while no broker is known.
func (r Racks) Warning(rack string) string {
	known := slices.Compact(slices.Sorted(maps.Values(r)))
	if rack == "" || len(known) == 0 || slices.Contains(known, rack) {
		return ""
	}
	theirs := "The brokers have no broker.rack."
	if named := slices.DeleteFunc(known, func(s string) bool { return s == "" }); len(named) > 0 {
		theirs = fmt.Sprintf("The brokers' racks are %q.", named)
	}
	return fmt.Sprintf("No broker is in the rack %q of --rack, so it keeps no traffic within a zone. %s", rack, theirs)
}

// RackSetting returns the setting by which a node announces its rack.
func RackSetting(rack string) Setting { return Setting{Key: rackPrefix + rack, Value: "1"} }

// DataSetting returns the setting by which a node announces that it is a data daemon.
func DataSetting() Setting { return Setting{Key: dataRole, Value: "1"} }

// Rack returns the node's rack; empty if it has announced none.
func (n *Node) Rack() string { return n.keySuffix(rackPrefix) }

// keySuffix returns the rest of the first key that begins with prefix; empty if there is none.
func (n *Node) keySuffix(prefix string) string {
	if i, _ := n.findSetting(prefix); i < len(n.Settings) {
		if suffix, ok := strings.CutPrefix(n.Settings[i].Key, prefix); ok {
			return suffix
		}
	}
	return ""
}

// Data reports whether the node is a data daemon: a learner that serves clients and is never promoted.
func (n *Node) Data() bool {
	_, ok := n.findSetting(dataRole)
	return ok
}

// preferRack returns those of the nodes that are in a rack, or all of them if none is.
func (im *Image) preferRack(among []uint64, rack string) []uint64 {
	local := slices.DeleteFunc(slices.Clone(among), func(id uint64) bool { n, _ := im.Node(id); return n.Rack() != rack })
	if rack == "" || len(local) == 0 {
		return among
	}
	return local
}
