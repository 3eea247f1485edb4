package nodes

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A node announces the brokers that it must not be advertised for among its settings. The
// broker id is part of the key, because nodes must agree on the value of a key that they share.
const (
	unreachablePrefix = "unreachable."
	unreachableAll    = unreachablePrefix + "all" // includes brokers that the node does not know
	maxUnreachable    = maxSettings / 2
)

// Unreachable returns the settings by which a node says that it is cut off from some of the brokers that it knows.
func Unreachable(brokers, known []int32) (settings []Setting) {
	if len(brokers) == 0 {
		return nil
	}
	if len(brokers) > maxUnreachable || !slices.ContainsFunc(known, func(b int32) bool { return !slices.Contains(brokers, b) }) {
		return []Setting{{Key: unreachableAll, Value: "1"}}
	}
	for _, b := range brokers {
		settings = append(settings, Setting{Key: unreachablePrefix + strconv.Itoa(int(b)), Value: "1"})
	}
	return settings
}

func (n *Node) findSetting(key string) (int, bool) {
	return slices.BinarySearchFunc(n.Settings, key, func(s Setting, key string) int { return cmp.Compare(s.Key, key) })
}

// ReachesAll reports whether the node has announced no broker as unreachable.
func (n *Node) ReachesAll() bool {
	i, _ := n.findSetting(unreachablePrefix)
	return i == len(n.Settings) || !strings.HasPrefix(n.Settings[i].Key, unreachablePrefix)
}

// Reaches reports whether the node has not announced a broker as unreachable.
func (n *Node) Reaches(broker int32) bool {
	if n.ReachesAll() {
		return true
	}
	_, all := n.findSetting(unreachableAll)
	_, this := n.findSetting(unreachablePrefix + strconv.Itoa(int(broker)))
	return !all && !this
}

// Period is a time in the past, given by the ages of its ends, so that nodes can compare periods without a common clock.
type Period struct {
	From time.Duration `json:"from_ns"` // the age of its start
	To   time.Duration `json:"to_ns"`   // the age of its end
}

// Overlap returns the length of the time that lies in both periods.
func (p Period) Overlap(o Period) time.Duration { return max(0, min(p.From, o.From)-max(p.To, o.To)) }

// spreadReachable is spread, except that a broker id goes only to nodes that reach the broker, and of those to the ones in its rack.
// If none reaches it, the id stays where it is.
func (im *Image) spreadReachable(brokers []int32, racks Racks, eligible []uint64, held func(broker int32) BrokerNode) []BrokerNode {
	type class struct {
		nodes   []uint64
		brokers []int32
	}
	var classes []class
	for _, b := range brokers {
		among := slices.DeleteFunc(slices.Clone(eligible), func(id uint64) bool { n, _ := im.Node(id); return !n.Reaches(b) })
		if among = im.preferRack(among, racks[b]); len(among) == 0 {
			among = eligible
			if holder := held(b).Node; slices.Contains(eligible, holder) {
				among = []uint64{holder}
			}
		}
		i := slices.IndexFunc(classes, func(c class) bool { return slices.Equal(c.nodes, among) })
		if i < 0 {
			i, classes = len(classes), append(classes, class{nodes: among})
		}
		classes[i].brokers = append(classes[i].brokers, b)
	}
	out := make([]BrokerNode, 0, len(brokers))
	for _, c := range classes {
		out = append(out, spread(c.brokers, c.nodes, held)...)
	}
	slices.SortFunc(out, func(a, b BrokerNode) int { return cmp.Compare(a.Broker, b.Broker) })
	return out
}
