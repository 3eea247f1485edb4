package aclcache

import (
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// Probe is a request to Kafka with the cache entries that its response updates.
type Probe struct {
	acl.Probe
	Corr  int32  // its correlation id
	After uint64 // the number of responses to the client's requests that precede its response

	grants []*Grant // one for each of Names
	sentAt int64    // by Config.Clock
}

// Probes returns the probes for grants of one kind and operation, in versions that the broker supports.
func (c *Cache) Probes(grants []*Grant, broker int32) []Probe {
	return probesFor(c.cfg.Metadata, grants, broker)
}

func probesFor(metadata *kafka.Directory, grants []*Grant, broker int32) []Probe {
	var out []Probe
	add := func(grants []*Grant, probes func(names []string) []acl.Probe) {
		if len(grants) == 0 {
			return
		}
		names := make([]string, len(grants))
		for i, g := range grants {
			names[i] = resourceName(metadata, g.permission)
		}
		for _, p := range probes(names) {
			out = append(out, Probe{Probe: p, grants: grants[:len(p.Names)]})
			grants = grants[len(p.Names):]
		}
	}
	var visible, hidden []*Grant
	for _, g := range grants {
		if g.hidden.Load() {
			hidden = append(hidden, g)
		} else {
			visible = append(visible, g)
		}
	}
	versions := metadata.Versions(broker)
	newest := func(key int16) int16 { return newestIn(versions, key) }
	add(visible, func(names []string) []acl.Probe { return acl.Probes(grants[0].kind, grants[0].op, names, newest) })
	add(hidden, func(names []string) []acl.Probe { return acl.HiddenProbes(names, newest) })
	return out
}

// assumedVersions stand in until a broker has listed its own. All later releases of Kafka take the probes in them.
var assumedVersions = kversion.V2_8_0()

// newestIn returns the newest version of an API, and -1 if it is not listed. versions may be nil.
func newestIn(versions *kmsg.ApiVersionsResponse, key int16) int16 {
	if versions == nil {
		version, _ := assumedVersions.LookupMaxKeyVersion(key)
		return version
	}
	for i := range versions.ApiKeys {
		if k := &versions.ApiKeys[i]; k.ApiKey == key {
			return k.MaxVersion
		}
	}
	return -1
}

// resourceName returns the name under which Kafka knows the resource: a view has the ACLs of its topic.
func resourceName(metadata *kafka.Directory, r permission) string {
	if r.kind == acl.Topic {
		if v := metadata.Views().Named(r.name); v != nil {
			return v.Topic
		}
	}
	return r.name
}

// InFlight holds the probes of one broker connection that await their responses. One goroutine may add probes while another completes
// them. The zero value is empty.
type InFlight struct {
	mu     sync.Mutex
	probes []Probe      // in the order of sending
	count  atomic.Int32 // len(probes), for readers without the lock
}

// Any reports whether a probe is in flight.
func (f *InFlight) Any() bool { return f.count.Load() > 0 }

// Add appends a probe that is about to be sent.
func (f *InFlight) Add(p Probe, now int64) {
	p.sentAt = now
	for _, g := range p.grants {
		g.probedAt.Store(now)
	}
	f.mu.Lock()
	f.probes = append(f.probes, p)
	f.mu.Unlock()
	f.count.Add(1)
}

// Oldest returns the probe whose response comes first; nil if there is none.
func (f *InFlight) Oldest() *Probe {
	if !f.Any() {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.probes) == 0 {
		return nil
	}
	return &f.probes[0]
}

// Complete records the verdicts in the response to p, which must be the oldest probe, and removes p.
func (f *InFlight) Complete(p *Probe, resp kmsg.Response) {
	for i, v := range p.Verdicts(resp) {
		p.grants[i].Record(v, p.sentAt)
	}
	f.mu.Lock()
	f.probes = f.probes[1:]
	f.mu.Unlock()
	f.count.Add(-1)
}

// Abandon removes all probes, when their connection has ended. The grants keep their verdicts.
func (f *InFlight) Abandon() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range f.probes {
		for _, g := range f.probes[i].grants {
			g.probedAt.Store(0)
		}
	}
	f.probes = nil
	f.count.Store(0)
}
