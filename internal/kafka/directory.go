package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/view"
)

var (
	// ErrNoPort means that a broker id has no port in the configured range.
	ErrNoPort = errors.New("the broker id is outside the configured port range")
	// ErrUnknownBroker means that Kafka's metadata has not listed the broker yet.
	ErrUnknownBroker = errors.New("the broker is not known")
)

const (
	defaultRefresh = 30 * time.Second
	// DefaultHold is the default of DirectoryConfig.Hold.
	DefaultHold = 5 * time.Second
	// failedFor is how long bootstrap connections avoid an address after a failed dial.
	failedFor = 10 * time.Second
)

// DirectoryConfig configures a Directory.
type DirectoryConfig struct {
	// Seeds are the addresses (host:port) of real brokers to begin with. At least one.
	Seeds []string
	// Ports are the addresses that are advertised to clients.
	Ports Ports
	// Security is for the daemon's own client.
	Security Security
	// Refresh is the interval between refreshes; 0 means 30 s. A failed dial, or a change seen in a response, triggers a refresh at
	// once.
	Refresh time.Duration
	// Hold is how long Wait waits for a broker to become known; 0 means 5 s.
	Hold time.Duration
	// OnChange is called on the directory's goroutine after a refresh that changed the brokers, their API versions or the topics. That
	// is the time to save a Snapshot. May be nil.
	OnChange func()
}

func (c *DirectoryConfig) validate() error {
	if len(c.Seeds) == 0 {
		return errors.New("no address of a Kafka broker is given")
	}
	for _, seed := range c.Seeds {
		host, port, err := net.SplitHostPort(seed)
		if err != nil {
			return fmt.Errorf("the Kafka broker address %q is not host:port", seed)
		}
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" {
			return fmt.Errorf("the Kafka broker address %q is not host:port", seed)
		}
	}
	if err := c.Ports.Validate(); err != nil {
		return err
	}
	if c.Refresh < 0 || c.Hold < 0 {
		return errors.New("the refresh interval and the hold time must not be negative")
	}
	if c.Refresh == 0 {
		c.Refresh = defaultRefresh
	}
	if c.Hold == 0 {
		c.Hold = DefaultHold
	}
	return nil
}

// Directory is the metadata cache of the real cluster: its brokers, their API versions and its topics. It refreshes itself, and keeps
// the last known state while Kafka is unreachable. All methods are safe for concurrent use.
type Directory struct {
	groupSettings atomic.Pointer[BrokerSettings]

	cfg     DirectoryConfig
	log     *zap.Logger
	client  *kgo.Client
	times   responseTimes
	spares  spareClients
	commits *Connections
	table   atomic.Pointer[Table]
	tableMu sync.Mutex    // held while the table is replaced
	kick    chan struct{} // capacity 1: a refresh is wanted soon

	clientLog *zap.Logger // of all its clients

	redirects *Redirects
	cutOff    atomic.Pointer[[]int32] // see SetUnreachable

	versions     versionCache
	views        atomic.Pointer[view.Image]
	newViews     atomic.Bool // the topics of the views have not been refreshed yet
	topics       topicCache
	offsets      offsetBatcher
	lister       topicLister
	configs      groupConfigs
	viewWatch    viewWatch
	sizeChecks   sync.Map         // of *sizeCheck, by the name of a scaled input
	versionAddrs map[int32]string // the addresses of the brokers whose API versions were fetched; only run uses it

	mu          sync.Mutex
	refreshed   chan struct{}        // closed and replaced whenever a refresh has ended
	responded   bool                 // Kafka has responded since the start
	lastErr     error                // the error of the latest refresh
	unreachable error                // why no broker is reachable although the bootstrap address is; nil: one has been
	failed      map[string]time.Time // addresses that could not be dialled, and when
	next        int                  // rotates Bootstrap
	loggedAt    map[any]time.Time    // by subject of logDue: when it was last logged
	cancel      context.CancelFunc
	started     bool
	stopped     chan struct{}   // closed when run has returned
	shutdown    context.Context // done when Close has been called
}

// NewDirectory returns an empty directory. It dials nothing before Start.
func NewDirectory(cfg DirectoryConfig, log *zap.Logger) (*Directory, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	d := &Directory{
		cfg: cfg, log: log, redirects: newRedirects(),
		kick: make(chan struct{}, 1), refreshed: make(chan struct{}),
		failed: map[string]time.Time{}, loggedAt: map[any]time.Time{}, versionAddrs: map[int32]string{},
		stopped: make(chan struct{}),
	}
	d.clientLog = limitClientLog(log)
	d.times.init(d)
	client, err := newClient(cfg.Seeds, cfg.Security, d.clientLog, d.times.clientOptions()...)
	if err != nil {
		return nil, err
	}
	d.client = client
	d.commits = d.newCommitConnections()
	d.shutdown, d.cancel = context.WithCancel(context.Background())
	d.table.Store(&Table{ports: cfg.Ports})
	d.topics.init(d)
	d.offsets.init(d)
	d.viewWatch.init(d)
	d.lister.poller, d.configs.poller = newPoller(d.Patience), newPoller(d.Patience)
	return d, nil
}

// Start begins the refreshes, which go on until ctx ends or Close is called. Call it once. It does not wait for Kafka; see
// Cluster.
func (d *Directory) Start(ctx context.Context) {
	d.mu.Lock()
	d.started = true
	d.mu.Unlock()
	stop := context.AfterFunc(ctx, d.cancel)
	go func() {
		defer close(d.stopped)
		defer stop()
		var pollers sync.WaitGroup
		defer pollers.Wait()
		pollers.Go(func() { d.lister.run(d.shutdown, d.listTopics) })
		pollers.Go(func() { d.configs.run(d.shutdown, d.readGroupConfigs) })
		pollers.Go(func() { d.viewWatch.run(d.shutdown, d.checkViews) })
		d.run(d.shutdown)
	}()
}

// Close stops the directory and its client, and fails pending requests.
func (d *Directory) Close() {
	d.cancel()
	d.mu.Lock()
	started := d.started
	d.mu.Unlock()
	if started {
		<-d.stopped
	}
	d.offsets.close()
	d.topics.close()
	d.commits.Close()
	d.client.Close()
	d.spares.close()
	d.times.close()
}

// Client returns the daemon's own Kafka client, for requests that the directory has no method for.
func (d *Directory) Client() *kgo.Client { return d.client }

// Table returns the brokers as they are known now; never nil.
func (d *Directory) Table() *Table { return d.table.Load() }

// Advertise sets the addresses that are advertised to clients from now on.
func (d *Directory) Advertise(a Advertised) {
	d.tableMu.Lock()
	defer d.tableMu.Unlock()
	d.table.Store(d.Table().advertising(a))
}

// replace installs a new table, and keeps the advertised addresses.
func (d *Directory) replace(t *Table) {
	d.tableMu.Lock()
	defer d.tableMu.Unlock()
	d.table.Store(t.advertising(d.Table().advertised))
}

// Cluster waits for Kafka's first response since the start, and returns its cluster.id. It fails at once if that differs from the
// restored one. If ctx ends first, the error wraps that of the latest refresh.
func (d *Directory) Cluster(ctx context.Context) (clusterID string, err error) {
	for {
		d.mu.Lock()
		seen := d.responded
		last := d.lastErr
		refreshed := d.refreshed
		d.mu.Unlock()
		if seen {
			return d.Table().ClusterID(), nil
		}
		if mismatch := (*ClusterMismatchError)(nil); errors.As(last, &mismatch) {
			return "", mismatch
		}
		select {
		case <-refreshed:
		case <-ctx.Done():
			if last == nil {
				last = ctx.Err()
			}
			return "", fmt.Errorf("no response from Kafka: %w", last)
		}
	}
}

// Err returns the error of the latest refresh; nil if it succeeded.
func (d *Directory) Err() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.lastErr
}

// Unusable returns the cause and the remedy if Kafka responds but no client can use it through the daemon. It returns nil otherwise,
// also during an outage of Kafka.
func (d *Directory) Unusable() error {
	if t := d.Table(); len(t.ids) == 0 && t.lacking != "" {
		return errors.New(t.lacking)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.lastErr != nil {
		return nil
	}
	return d.unreachable
}

// Wait returns the real address of a broker. A broker that has never been seen is waited for, at most for the configured
// hold time: after a restart clients come straight to the broker ports, before the first refresh has ended.
func (d *Directory) Wait(ctx context.Context, id int32) (addr string, err error) {
	if !d.cfg.Ports.covers(id) {
		return "", fmt.Errorf("broker %d: %w", id, ErrNoPort)
	}
	if addr, ok := d.Table().Upstream(id); ok {
		return addr, nil
	}
	ctx, cancel := context.WithTimeout(ctx, d.Patience(d.cfg.Hold))
	defer cancel()
	d.RefreshSoon()
	for {
		d.mu.Lock()
		refreshed := d.refreshed
		d.mu.Unlock()
		if addr, ok := d.Table().Upstream(id); ok {
			return addr, nil
		}
		select {
		case <-refreshed:
		case <-ctx.Done():
			return "", fmt.Errorf("broker %d: %w", id, ErrUnknownBroker)
		case <-d.shutdown.Done():
			return "", fmt.Errorf("broker %d: %w", id, ErrUnknownBroker)
		}
	}
}

// Bootstrap returns a real address for a connection of the bootstrap port. The live brokers take turns, then the seeds;
// addresses that failed in the last seconds come last, the one that failed longest ago first among them. It never waits,
// and fails only if ctx has ended.
func (d *Directory) Bootstrap(ctx context.Context) (addr string, err error) {
	if err := ctx.Err(); err != nil {
		return "", err
	}
	table := d.Table()
	now := time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.next++
	var oldest string
	var oldestAt time.Time
	try := func(addr string) bool {
		at, failed := d.failed[addr]
		if d.Unreachable(addr) {
			at, failed = now, true
		}
		if !failed || now.Sub(at) >= failedFor {
			delete(d.failed, addr)
			return true
		}
		if oldest == "" || at.Before(oldestAt) {
			oldest, oldestAt = addr, at
		}
		return false
	}
	ids := table.IDs()
	for i := range ids {
		if b := table.brokers[ids[(d.next+i)%len(ids)]]; try(b.Addr) {
			return b.Addr, nil
		}
	}
	for i := range d.cfg.Seeds {
		if seed := d.cfg.Seeds[(d.next+i)%len(d.cfg.Seeds)]; try(seed) {
			return seed, nil
		}
	}
	return oldest, nil
}

// Failed records that an address could not be dialled, and requests a refresh.
func (d *Directory) Failed(addr string) {
	now := time.Now()
	d.mu.Lock()
	if len(d.failed) >= 4096 { // Only addresses out of the table or the seeds come here, so this is a safety net.
		clear(d.failed)
	}
	d.failed[addr] = now
	d.mu.Unlock()
	d.RefreshSoon()
}

// RefreshSoon requests a refresh and does not wait for it.
func (d *Directory) RefreshSoon() {
	select {
	case d.kick <- struct{}{}:
	default: // A refresh is wanted already.
	}
}
