package daemon

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/auth/hostacl"
	"github.com/coordinatord/coordinatord/internal/cluster"
	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/fetches"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/cluster/rates"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/coordinator/txn"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/fetch/truncation"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/gateway"
	homeservice "github.com/coordinatord/coordinatord/internal/home/service"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/kafka/source"
	"github.com/coordinatord/coordinatord/internal/lane/fencing"
	laneservice "github.com/coordinatord/coordinatord/internal/lane/service"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/internal/ops/report"
	streamsservice "github.com/coordinatord/coordinatord/internal/streams/service"
	viewservice "github.com/coordinatord/coordinatord/internal/view/service"
	"github.com/coordinatord/coordinatord/raftstore"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// Announce is called once, when the daemon begins to serve, with the bootstrap address for clients.
type Announce func(bootstrap string) error

// Run runs a daemon until ctx ends, and then shuts it down gracefully. An error is one sentence for the operator.
func Run(ctx context.Context, cfg Config, log *zap.Logger, announce Announce) error {
	p := newProcess(cfg, log)
	defer p.stop()
	if err := p.start(ctx); err != nil {
		if ctx.Err() != nil {
			return nil // stopped during the start
		}
		return err
	}
	bootstrap := p.bootstrap()
	log.Info("serving", zap.String("bootstrap", bootstrap))
	_ = log.Sync() // a process that waits for the announcement finds the log complete up to here
	if err := announce(bootstrap); err != nil {
		return fmt.Errorf("cannot print the address of the bootstrap listener: %w", err)
	}
	select {
	case <-ctx.Done():
		log.Info("stopping")
		return nil
	case err := <-p.failed:
		return err
	}
}

// process is a running daemon. The atomic fields are read by HTTP while the daemon starts and stops.
type process struct {
	cfg Config
	log *zap.Logger

	http             *httpapi.Server
	directory        *kafka.Directory
	gatewayDirectory *gateway.Directory              // builds responses to clients from directory
	sharedDirectory  atomic.Pointer[kafka.Directory] // directory, for readers that may run before it exists
	loop             atomic.Pointer[coordinator.Loop]
	store            atomic.Pointer[raftstore.Store]
	peers            atomic.Pointer[peer.Port] // nil: a single node
	relay            atomic.Pointer[relays]    // likewise
	joinAddrs        atomic.Pointer[[]string]  // addresses of the members of a cluster that this node is about to join; nil: not known
	server           atomic.Pointer[gateway.Server]
	httpAddr         atomic.Pointer[string]
	serves           bool             // start has succeeded
	hostACLs         *hostacl.Watcher // nil: the operator has said that there are none
	nodes            *cluster.Registry
	source           *source.Source
	watch            *watch.Watch
	cache            *cache.Cache
	truncations      *truncation.Guard
	cursors          *cursor.Loop
	spill            *cache.Spill // nil: none
	migration        migration
	laneGroups       groupPatterns
	advertiser       advertiser // which daemon for which broker
	reach            reach
	run              uint64 // distinguishes this process from earlier ones of the node

	admin    *admin.Server // a single node's has no port
	reporter *report.Reporter
	fetches  *fetches.Service
	homes    *homeservice.Service
	lanes    *laneservice.Service
	fence    *fencing.Service
	rates    *rates.Service
	scaling  *streamsservice.Service
	views    *viewservice.Service

	txns     *txn.Brokers
	txnLevel atomic.Int32 // the transaction.version that all daemons last had in common
	// ownTxnLevel is the transaction.version that this daemon announces; see versionChoice.
	ownTxnLevel   atomic.Int32
	announcements sync.Once // see awaitAnnouncements

	leads  atomic.Bool
	once   sync.Once
	led    chan struct{} // closed when the node has led, or known a leader, for the first time
	failed chan error    // capacity 1: the error that shuts the daemon down

	metadataChanged chan struct{}     // capacity 1: Kafka's metadata has changed
	saveMu          sync.Mutex        // guards the cache files
	saved           map[string][]byte // their contents, by file name
	savedLast       bool              // they have been written for the last time
	workers         sync.WaitGroup
	draining        chan struct{}   // closed when the stop begins
	ctx             context.Context // the context of the workers
	cancel          context.CancelFunc

	mu    sync.Mutex
	phase string // why the daemon is not ready, in words; empty once it serves
}

func newProcess(cfg Config, log *zap.Logger) *process {
	p := &process{
		cfg: cfg, log: log, phase: "starting", run: rand.Uint64(),
		saved: make(map[string][]byte),
		led:   make(chan struct{}), failed: make(chan error, 1), metadataChanged: make(chan struct{}, 1), draining: make(chan struct{}),
	}
	p.advertiser.self, p.reach.announce = cfg.NodeID, make(chan struct{}, 1)
	p.ownTxnLevel.Store(cfg.firstTransactionVersion())
	p.followPatterns(&nodes.Image{})
	p.nodes = p.newNodes()
	p.migration.cfg = &p.cfg
	p.admin = admin.NewServer(cfg.NodeID, nil, log.Named("cluster"))
	p.reporter = p.newReporter()
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// waitingForKafka is the phase of a daemon that awaits Kafka's first response.
const waitingForKafka = "waiting for Kafka, which has not responded yet"

func (p *process) enter(phase string) {
	p.mu.Lock()
	p.phase = phase
	p.mu.Unlock()
}

// fail shuts the daemon down gracefully. Only the first error is reported.
func (p *process) fail(err error) {
	select {
	case p.failed <- err:
	default:
	}
}

// start starts the components in dependency order, and returns once the daemon serves.
func (p *process) start(ctx context.Context) error {
	p.warnData()
	registry := newRegistry(p.cfg.LogDropped)
	p.cfg.registerExpiries(registry)
	if err := p.startHTTP(ctx, registry); err != nil {
		return err
	}
	if err := p.startDirectory(); err != nil {
		return err
	}
	report.RegisterKafka(registry, p.directory)
	summaries := viewservice.NewSummaries(p.die)
	if err := p.openCache(registry, summaries.Now); err != nil {
		return err
	}
	p.workers.Go(func() { keepMemoryLimit(p.ctx, &p.cfg, p.cache.Stats, p.log) })
	p.openServices(registry, summaries)
	p.registerReachability(registry)
	p.enter(waitingForKafka)
	clusterID, reachable, err := p.findKafka(ctx)
	if err != nil {
		return err
	}
	if err := p.watchHostACLs(ctx, reachable); err != nil {
		return err
	}
	if err := p.openPeers(ctx); err != nil {
		return err
	}
	p.enter("opening the log")
	if err := p.openStore(ctx, registry, clusterID); err != nil {
		return err
	}
	if p.cfg.Join != "" {
		p.workers.Go(p.join)
	}
	if p.cfg.clustered() {
		p.workers.Go(p.watchSilent)
	}
	p.runServices()
	p.workers.Go(p.probeMarkers)
	p.workers.Go(p.saveCachesLoop)
	p.workers.Go(p.watchKafka)
	p.workers.Go(func() { watchRack(p.ctx, p.cfg.Rack, p.directory, p.log) })
	if !reachable {
		p.workers.Go(p.awaitKafka)
	}
	settingsFollower{p}.start(reachable)
	p.enter(p.waitingFor())
	if err := p.awaitLeader(ctx); err != nil {
		return err
	}
	if reachable {
		p.scaling.ReadWitnesses(p.ctx)
	}
	p.workers.Go(func() { p.scaling.WatchWitnesses(p.ctx) })
	(&versionChoice{process: p}).start(ctx, reachable)
	if err := p.startServer(ctx, registry); err != nil {
		return err
	}
	p.enter("")
	p.serves = true
	return nil
}

func (p *process) startDirectory() error {
	security, err := p.cfg.Security.open(p.log.Named("directory"))
	if err != nil {
		return err
	}
	if p.cfg.Network != nil {
		security = gateway.Security(kafka.Security(security).WithDial(p.cfg.Network.DialContext))
	}
	gatewayDirectory, err := gateway.NewDirectory(gateway.DirectoryConfig{
		Seeds:              p.cfg.KafkaBrokers,
		Ports:              p.cfg.ports(),
		LeaderHints:        p.cfg.LeaderHints,
		KeyRangeVersion:    krframe.Version,
		Security:           security,
		Addresses:          p.addressesForClients,
		Refresh:            p.cfg.KafkaRefresh,
		TransactionVersion: p.transactionVersion,
		ConsumerProtocol:   p.kafkaHasTopicIDs,
		StreamsProtocol:    p.kafkaHasTopicIDs,
		JoinedGroups:       p.joinedGroups,
		OnChange: func() {
			select {
			case p.metadataChanged <- struct{}{}:
			default:
			}
			p.nodes.Replan()
		},
	}, p.log.Named("directory"))
	if err != nil {
		return err
	}
	p.gatewayDirectory = gatewayDirectory
	directory := gatewayDirectory.Known()
	p.directory = directory
	p.source = source.New(directory, source.Config{Rack: p.cfg.Rack, Log: p.log.Named("kafka")})
	p.watch = watch.New(p.source)
	p.txns = txn.NewBrokers(directory, p.source)
	if p.cfg.clustered() {
		p.advertiser.directory, p.advertiser.check = directory, p.checkPeers
		p.advertiser.setLeaderKnown(false)
	}
	p.sharedDirectory.Store(directory)
	p.loadMetadata()
	p.directory.Start(p.ctx)
	return nil
}

func (c *Config) ports() gateway.Ports {
	return gateway.Ports{
		Host:    c.AdvertiseHost,
		First:   int32(c.BrokerPorts.First),
		Last:    int32(c.BrokerPorts.Last),
		FirstID: max(0, c.FirstBrokerID),
		Shared:  c.FirstBrokerID == AnyBrokerID,

		Offset:   c.LoadBalancer.PortOffset,
		Template: c.LoadBalancer.Template,
		Node:     c.NodeID,
	}
}

// kafkaTimeout is how long a starting daemon with a metadata cache waits for Kafka before it serves without it.
const kafkaTimeout = 3 * time.Second

// findKafka returns Kafka's cluster.id, from Kafka or, if that is unreachable, from the metadata cache. A daemon without a cache waits
// for Kafka, because it could serve no client.
func (p *process) findKafka(ctx context.Context) (clusterID string, reachable bool, err error) {
	cachedID := p.directory.Table().ClusterID()
	wait, cancel := context.WithTimeout(ctx, kafkaTimeout)
	defer cancel()
	clusterID, err = p.directory.Cluster(wait)
	if cachedID == "" && wait.Err() != nil && ctx.Err() == nil {
		p.log.Warn("cannot reach Kafka, and there is no metadata cache: nothing is served until Kafka responds", zap.Error(err))
		clusterID, err = p.directory.Cluster(ctx)
	}
	if err == nil {
		p.log.Info("connected to Kafka", zap.String("cluster_id", clusterID), zap.Int32s("brokers", p.directory.Table().IDs()))
		return clusterID, true, nil
	}
	if mismatch, ok := errors.AsType[*kafka.ClusterMismatchError](err); ok {
		return "", false, p.wrongCluster(mismatch)
	}
	if ctx.Err() != nil {
		return "", false, err
	}
	p.log.Warn("cannot reach Kafka: serving groups from the metadata cache", zap.Error(err))
	return cachedID, false, nil
}

func (p *process) wrongCluster(m *kafka.ClusterMismatchError) error {
	return fmt.Errorf("the data directory %s belongs to Kafka cluster %q, but the brokers at %v belong to %q", p.cfg.DataDir, m.Known, p.cfg.KafkaBrokers, m.Found)
}

// awaitKafka stores the cluster.id of a Kafka that was unreachable at the start, once it responds.
func (p *process) awaitKafka() {
	clusterID, err := p.directory.Cluster(p.ctx)
	if err != nil {
		return // stopping, or another cluster, which watchKafka sees too
	}
	if err := p.store.Load().SetClusterID(clusterID); err != nil {
		p.fail(raftstore.Sentence(err))
		return
	}
	p.log.Info("connected to Kafka", zap.String("cluster_id", clusterID), zap.Int32s("brokers", p.directory.Table().IDs()))
}

// watchKafkaEvery is how often the directory is checked for a changed cluster.id.
const watchKafkaEvery = time.Second

// watchKafka shuts the daemon down when the brokers turn out to belong to another cluster: offsets of one cluster are meaningless in
// another.
func (p *process) watchKafka() {
	ticker := time.NewTicker(watchKafkaEvery)
	defer ticker.Stop()
	for {
		if mismatch, ok := errors.AsType[*kafka.ClusterMismatchError](p.directory.Err()); ok {
			p.fail(p.wrongCluster(mismatch))
			return
		}
		select {
		case <-ticker.C:
		case <-p.ctx.Done():
			return
		}
	}
}

// saveCachesEvery is how often newly cached topics are saved. A change of the brokers is saved at once.
const saveCachesEvery = 10 * time.Second

func (p *process) saveCachesLoop() {
	p.saveCaches(false)
	ticker := time.NewTicker(saveCachesEvery)
	defer ticker.Stop()
	for {
		select {
		case <-p.metadataChanged:
		case <-ticker.C:
		case <-p.ctx.Done():
			return
		}
		p.saveCaches(false)
	}
}
