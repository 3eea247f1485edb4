package cluster

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
)

const (
	// cutAfter is how long a broker must respond to another node and not to this one. It exceeds the timeout of a probe, by which one
	// node may notice a broker's failure or return later than another.
	cutAfter = 3 * time.Second
	// witnessValid is how long another node's successful probes count as proof that Kafka is up.
	witnessValid = 5 * time.Second
)

// Probes are the results of all nodes' probes of the brokers, as one node has them at one moment.
type Probes struct {
	Brokers  []int32                // the brokers that Kafka lists, ascending
	Silent   map[int32]nodes.Period // by broker: the period in which several probes in a row have failed, up to the last probe
	Failed   map[int32]time.Time    // when a probe of a broker last failed
	Others   []nodes.Report         // the reports of the other nodes that have just responded
	Isolated bool                   // the node has had no leader for too long
}

// Reach decides from which brokers one node is cut off. A silent broker alone proves nothing, as it may be down for all nodes. The zero
// value with Self and ReturnDelay is ready for use by one goroutine at a time.
type Reach struct {
	Self uint64
	// ReturnDelay is how long a broker must have been responding again before the node is advertised for it.
	ReturnDelay time.Duration

	witnessed map[int32]time.Time // silent brokers that have responded to another node, and when they last did
	withheld  []int32
}

// Verdict is the result of [Reach.Decide]. The lists are ascending.
type Verdict struct {
	// Lost are the brokers for which clients must not wait at this node.
	Lost []int32
	// Withheld are the brokers that the node announces as unreachable: those that respond only to other nodes, or did within ReturnDelay.
	Withheld []int32
	// Elsewhere are the silent brokers that respond to another node now.
	Elsewhere []int32
	// Unready is set if no broker responds to this node, and one responds to another node.
	Unready bool
	// Successors are the nodes that reach all of Elsewhere, and are cut off from no broker.
	Successors []uint64
}

// Decide evaluates the latest probes.
func (r *Reach) Decide(im *nodes.Image, s *Probes, now time.Time) (v Verdict) {
	if r.witnessed == nil {
		r.witnessed = map[int32]time.Time{}
	}
	maps.DeleteFunc(r.witnessed, func(b int32, _ time.Time) bool { _, silent := s.Silent[b]; return !silent })
	for _, b := range s.Brokers {
		silence, silent := s.Silent[b]
		if silent && slices.ContainsFunc(s.Others, func(o nodes.Report) bool { return witnesses(&o, b, silence) }) {
			r.witnessed[b] = now
		}
		at, cut := r.witnessed[b]
		// An isolated node has no reports of other nodes, and loses nothing if the broker is down for all.
		if cut || silent && s.Isolated && silence.From >= cutAfter {
			v.Lost = append(v.Lost, b)
		}
		if cut && now.Sub(at) < witnessValid {
			v.Elsewhere = append(v.Elsewhere, b)
		}
		if cut || slices.Contains(r.withheld, b) && now.Sub(s.Failed[b]) < r.ReturnDelay && r.replaced(im, b) {
			v.Withheld = append(v.Withheld, b)
		}
	}
	r.withheld = v.Withheld
	if len(v.Elsewhere) == 0 {
		return v
	}
	v.Unready = !slices.ContainsFunc(s.Brokers, func(b int32) bool { _, silent := s.Silent[b]; return !silent })
	for i := range s.Others {
		o := &s.Others[i]
		if o.ReachesAll() && !o.Draining && !slices.ContainsFunc(v.Elsewhere, func(b int32) bool { return !witnesses(o, b, s.Silent[b]) }) {
			v.Successors = append(v.Successors, o.ID)
		}
	}
	return v
}

// witnesses reports whether a broker has responded to another node during its silence towards this node, and still does.
func witnesses(o *nodes.Report, broker int32, silence nodes.Period) bool {
	answered, ok := o.Answered[broker]
	return ok && answered.To < cutAfter && answered.Overlap(silence) >= cutAfter
}

// replaced reports whether another node that reaches a broker is advertised for it. If none is, this node must not wait to return.
func (r *Reach) replaced(im *nodes.Image, broker int32) bool {
	n, ok := im.Advertiser(broker)
	return ok && n.ID != r.Self && n.Reaches(broker)
}
