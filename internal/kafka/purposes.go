package kafka

import (
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// slowResponse is the response time from which requests that clients wait for get connections of their own. A broker serves the requests
// of a connection one after another, so each would also wait for all of the daemon's background work.
const slowResponse = 500 * time.Millisecond

// Purpose is a kind of request that clients wait for, or that they must not wait behind.
type Purpose int

// The purposes.
const (
	forTopics Purpose = iota
	ForACLs
	ForGroups       // the look at Kafka's group before a group starts
	ForCoordinators // their lookup, which a guard member needs first
	ForClients      // any other request that serves one of a client
	ForMirror       // its reads and deletions, and the commits that do not go to a [Directory.Committer]
	purposes
)

// spareClients are made at their first use.
type spareClients struct {
	mu        sync.Mutex
	byPurpose [purposes]*kgo.Client
	closed    bool
}

// Slow reports whether a broker takes so long that urgent requests must not share its connections with others.
func (d *Directory) Slow() bool { return d.Patience(0) >= patienceFactor*slowResponse }

// ClientFor returns [Directory.Client], or while a broker is slow a client for one purpose alone. The mirror always has its own.
func (d *Directory) ClientFor(p Purpose) *kgo.Client {
	if p != ForMirror && !d.Slow() {
		return d.client
	}
	s := &d.spares
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return d.client
	}
	if s.byPurpose[p] == nil {
		client, err := d.NewClusterClient()
		if err != nil {
			return d.client
		}
		s.byPurpose[p] = client
	}
	return s.byPurpose[p]
}

// NewClusterClient returns another client like [Directory.Client], with connections of its own. The caller closes it.
func (d *Directory) NewClusterClient(opts ...kgo.Opt) (*kgo.Client, error) {
	var seeds []string
	table := d.Table()
	for _, id := range table.IDs() { // the configured seeds may be gone by now
		seeds = append(seeds, table.Broker(id).Addr)
	}
	return newClient(append(seeds, d.cfg.Seeds...), d.cfg.Security, d.clientLog, slices.Concat(d.shortHandshake(), opts, d.times.clientOptions())...)
}

// shortHandshake saves a new client the round trip in which a broker refuses its latest version of ApiVersions.
func (d *Directory) shortHandshake() []kgo.Opt {
	known := d.MaxVersion(int16(kmsg.ApiVersions), -1)
	if known <= 0 || known >= kmsg.ApiVersions.Request().MaxVersion() {
		return nil
	}
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.ApiVersions), known)
	return []kgo.Opt{kgo.MaxVersions(versions)}
}

// refreshBrokers has the clients fetch the brokers' addresses, which they would do only every five minutes.
func (s *spareClients) refreshBrokers() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, client := range s.byPurpose {
		if client != nil {
			client.ForceMetadataRefresh()
		}
	}
}

func (s *spareClients) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	for _, client := range s.byPurpose {
		if client != nil {
			client.Close()
		}
	}
}
