package kafka

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
)

const (
	probePause   = 500 * time.Millisecond
	probeTimeout = 2 * time.Second
	// probePrompt is the longest latency of a prompt response. It is well below probeTimeout, so that a broker that is slow
	// for all daemons does not look healthy to one and dead to another.
	probePrompt = time.Second
)

// Contact is the latest run of probes of one broker that had the same result.
type Contact struct {
	Err      error     // the error of the last probe; nil: each probe of the run got a prompt response
	From, To time.Time // the start of the run's first probe, and the end of its last
	Probes   int       // 0: there was no probe yet, or the last response was late
	Failed   time.Time // when a probe last failed; zero: never
}

// note returns the contact after one more probe.
func (c Contact) note(began, ended time.Time, err error) Contact {
	late := err == nil && ended.Sub(began) > probePrompt
	// A paused process has no data for that time. An outage within a shorter gap lets at most one probe of another daemon time out,
	// and an overloaded machine has such gaps too often for a run to end at each.
	stalled := err == nil && began.Sub(c.To) > probeTimeout
	if late || stalled || c.Probes == 0 || (err == nil) != (c.Err == nil) {
		c.From, c.Probes = began, 0
	}
	c.To, c.Err = ended, err
	if err != nil {
		c.Failed = ended
	}
	if late {
		c.From = ended
	} else {
		c.Probes++
	}
	return c
}

// Prober sends ApiVersions to each live broker twice a second. Each broker has a connection of its own, on which no other request can
// delay the response. A TCP handshake would not do: a proxy completes it for a broker that it cannot reach.
type Prober struct {
	directory *Directory

	mu       sync.Mutex
	contacts map[int32]Contact
}

// NewProber returns a prober of the directory's brokers. The caller must call Run.
func NewProber(d *Directory) *Prober { return &Prober{directory: d, contacts: map[int32]Contact{}} }

// Contacts returns the results by broker id.
func (p *Prober) Contacts() map[int32]Contact {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.contacts)
}

// Run probes until ctx ends.
func (p *Prober) Run(ctx context.Context) {
	type watch struct {
		addr string
		stop func() // returns when the probes have ended
	}
	watches := map[int32]watch{}
	for running := true; ; running = await.Sleep(ctx, probePause) {
		table := p.directory.Table()
		for id, w := range watches {
			if !running || table.Broker(id).Addr != w.addr {
				w.stop()
				delete(watches, id)
			}
		}
		if !running {
			return
		}
		for _, id := range table.IDs() {
			if _, ok := watches[id]; ok {
				continue
			}
			ctx, cancel := context.WithCancel(ctx)
			var probes sync.WaitGroup
			probes.Go(func() { p.watch(ctx, table.Broker(id)) })
			watches[id] = watch{table.Broker(id).Addr, func() { cancel(); probes.Wait() }}
		}
	}
}

func (p *Prober) watch(ctx context.Context, b Broker) {
	var client *kgo.Client
	defer func() {
		if client != nil {
			client.Close()
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.contacts, b.ID)
	}()
	for ok := true; ok; ok = await.Sleep(ctx, probePause) {
		began := time.Now()
		var err error
		if client == nil {
			client, err = newClient([]string{b.Addr}, p.directory.cfg.Security, zap.NewNop())
		}
		if err == nil {
			err = probe(ctx, client, probeTimeout)
		}
		p.mu.Lock()
		p.contacts[b.ID] = p.contacts[b.ID].note(began, time.Now(), err)
		p.mu.Unlock()
		if err != nil && client != nil {
			// After a network partition, TCP's backoff would keep the old connection silent for a long time.
			client.Close()
			client = nil
		}
	}
}

func probe(ctx context.Context, client *kgo.Client, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = SoftwareName, SoftwareVersion
	responded := make(chan error, 1)
	go func() { // the client does not heed ctx while it connects; closing it ends the request
		_, err := client.SeedBrokers()[0].Request(ctx, req)
		responded <- err
	}()
	select {
	case err := <-responded:
		return err
	case <-ctx.Done():
		return fmt.Errorf("no response within %v", timeout)
	}
}

// SetUnreachable names the brokers from which this daemon is cut off. Clients' connections do not wait for them.
func (d *Directory) SetUnreachable(ids []int32) { d.cutOff.Store(&ids) }

// Unreachable reports whether addr is the real address of a broker that was passed to SetUnreachable.
func (d *Directory) Unreachable(addr string) bool {
	ids := d.cutOff.Load()
	return ids != nil && slices.ContainsFunc(*ids, func(id int32) bool { return d.Table().Broker(id).Addr == addr })
}
