package kafka

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/codec/servername"
)

// Ports are the addresses at which clients reach this daemon. Every real broker keeps its id and has an address of its own, so that only
// addresses have to be rewritten.
type Ports struct {
	Host    string // the advertised host
	First   int32  // the port of broker FirstID
	Last    int32  // the last port, inclusive
	FirstID int32  // the lowest broker id, ≥ 0
	// Shared makes ids beyond the range wrap around to its first port. An id then has the same port on every daemon and at all times,
	// whatever the other ids are. Of live brokers that share a port, only the one with the lowest id is served.
	Shared bool
	// Offset is added to a port when it is advertised.
	Offset int32
	// Template, unless empty, is advertised instead of Host and the ports, and gives every id an address. The ports still work.
	Template servername.Template
	Node     uint64 // fills {node} in Template
}

// Validate returns an error for the first invalid field of p.
func (p Ports) Validate() error {
	switch {
	case p.Host == "":
		return fmt.Errorf("the advertised host is empty")
	case len(p.Host) > 255:
		return fmt.Errorf("the advertised host has %d bytes, more than the 255 that a host name may have", len(p.Host))
	case p.First < 1 || p.First > 65535:
		return fmt.Errorf("the first broker port %d is not within 1-65535", p.First)
	case p.Last < p.First || p.Last > 65535:
		return fmt.Errorf("the last broker port %d is not within %d-65535", p.Last, p.First)
	case p.FirstID < 0:
		return fmt.Errorf("the first broker id %d is negative", p.FirstID)
	case p.FirstID > 1<<31-1-(p.Last-p.First):
		return fmt.Errorf("the first broker id %d is too high for %d ports", p.FirstID, p.count())
	case p.Offset < 1-p.First || p.Offset > 65535-p.Last:
		return fmt.Errorf("with the offset %d the advertised ports are not within 1-65535", p.Offset)
	case p.Template != "":
		return p.Template.Validate(p.Node)
	}
	return nil
}

func (p Ports) count() int32 { return p.Last - p.First + 1 }

// Port returns the port of a broker id, or false when the id is outside the range.
func (p Ports) Port(id int32) (int32, bool) {
	// The comparisons are made before the sum, which could overflow for an id near the end of int32.
	if id < p.FirstID {
		return 0, false
	}
	at := id - p.FirstID
	if p.Shared {
		at %= p.count()
	}
	if at > p.Last-p.First {
		return 0, false
	}
	return p.First + at, true
}

// covers reports whether a broker id has a name or a port, which it may share.
func (p Ports) covers(id int32) bool {
	_, ok := p.Port(id)
	return ok || p.Template != "" && id >= 0
}

// address returns the address that this daemon advertises for a broker id; false if it has none.
func (p Ports) address(id int32) (host string, port int32, ok bool) {
	if p.Template != "" {
		return p.Template.ForNode(p.Node).Address(id)
	}
	return p.portAddress(id)
}

// portAddress is address without the template.
func (p Ports) portAddress(id int32) (host string, port int32, ok bool) {
	port, ok = p.Port(id)
	return p.Host, port + p.Offset, ok
}

// LastID returns the highest broker id that has a port of its own.
func (p Ports) LastID() int32 { return p.FirstID + (p.Last - p.First) }

// mostPorts bounds the advice for more ports.
const mostPorts = 1024

// lacking describes the live brokers that have no port, and the setting that fixes that. Both lists ascend, and served is a subset of
// live.
func (p Ports) lacking(live, served []int32) string {
	var without []string
	for _, id := range live {
		if _, ok := slices.BinarySearch(served, id); !ok {
			without = append(without, fmt.Sprint(id))
		}
	}
	problem := "broker " + without[0] + " has no port"
	if len(without) > 1 {
		problem = "brokers " + strings.Join(without, ", ") + " have no port"
	}
	enough := p.count()
	for enough < mostPorts && !distinctPorts(live, enough) {
		enough++
	}
	if p.Shared {
		return fmt.Sprintf("%s: a lower id has the same port of --broker-ports %d-%d; with %d ports each broker has one", problem, p.First, p.Last, enough)
	}
	remedy := "leave --first-broker-id out"
	switch {
	case enough > p.count():
		remedy += fmt.Sprintf(", and give --broker-ports %d ports", enough)
	case live[len(live)-1]-live[0] < p.count():
		remedy += fmt.Sprintf(", or set it to %d", live[0])
	}
	return fmt.Sprintf("%s: with --first-broker-id %d, --broker-ports %d-%d stand for the ids %d-%d; %s", problem, p.FirstID, p.First, p.Last, p.FirstID, p.LastID(), remedy)
}

// distinctPorts reports whether all ids differ modulo ports.
func distinctPorts(ids []int32, ports int32) bool {
	taken := make(map[int32]bool, len(ids))
	for _, id := range ids {
		if taken[id%ports] {
			return false
		}
		taken[id%ports] = true
	}
	return true
}
