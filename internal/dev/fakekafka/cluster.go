package fakekafka

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

// topicTimeout bounds one request for topics to the fake Kafka.
const topicTimeout = 10 * time.Second

// Config configures the in-process Kafka of coordinatord dev.
type Config struct {
	Dir               string      // records and topics are kept here
	Brokers           int         // at least 1; ids start at 0
	DefaultPartitions int         // the partition count of topics that are created on first use
	Topics            []TopicSpec // created where they are missing, grown where they have fewer partitions
}

// TopicSpec is one topic of --topics.
type TopicSpec struct {
	Name       string
	Partitions int32
}

// Cluster is an in-process Kafka on loopback whose records survive the process, also when it is killed: every produce is
// synced before it is acknowledged.
type Cluster struct {
	fake   *kfake.Cluster
	client *kgo.Client
	admin  *kadm.Client
	lock   *os.File
	log    *zap.Logger

	defaultPartitions int32

	mu           sync.Mutex
	storedTopics map[string]bool // topics that exist and are on disk
	drops        int             // counts DeleteTopics requests, so that a result from before one is not cached
	creating     map[string]bool // topics with settings, whose creation is passed on by createWithSettings
}

// Start opens or creates the fake Kafka's directory and starts its brokers.
func Start(ctx context.Context, cfg Config, log *zap.Logger) (*Cluster, error) {
	if err := os.MkdirAll(cfg.Dir, 0o750); err != nil {
		return nil, fmt.Errorf("cannot create the fake Kafka's directory: %w", err)
	}
	lock, err := lockDir(cfg.Dir)
	if err != nil {
		return nil, err
	}
	cluster, err := kfake.NewCluster(
		kfake.NumBrokers(cfg.Brokers),
		kfake.ClusterID(newClusterID()), // of a new directory; an existing one keeps its own
		kfake.DefaultNumPartitions(cfg.DefaultPartitions),
		kfake.DataDir(cfg.Dir),
		kfake.SyncWrites(),
		kfake.WithLogger(logAdapter{log.Sugar()}),
	)
	if err != nil {
		_ = lock.Close()
		return nil, fmt.Errorf("the fake Kafka cannot start from %s: %w", cfg.Dir, err)
	}
	c := &Cluster{fake: cluster, lock: lock, log: log, defaultPartitions: int32(cfg.DefaultPartitions), storedTopics: make(map[string]bool), creating: make(map[string]bool)}
	c.client, err = kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	if err != nil {
		c.Close()
		return nil, fmt.Errorf("cannot create a client of the fake Kafka: %w", err)
	}
	c.admin = kadm.NewClient(c.client)
	if err := WriteMarkers(cluster, c.client); err != nil {
		c.Close()
		return nil, err
	}
	c.keepDeletions(ctx)
	c.watchTopics()
	c.disableACLs()
	c.widenCommittedFetches()
	for _, t := range cfg.Topics {
		if err := c.ensure(ctx, t); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

// Addrs returns the brokers' addresses.
func (c *Cluster) Addrs() []string { return c.fake.ListenAddrs() }

// Close saves the fake Kafka's state and stops it.
func (c *Cluster) Close() {
	if c.client != nil {
		c.client.Close()
	}
	c.fake.Close()
	_ = c.lock.Close()
}

// disableACLs makes DescribeACLs return SECURITY_DISABLED, as a Kafka without an authorizer does, so that the daemon skips its ACL
// checks.
func (c *Cluster) disableACLs() {
	c.fake.ControlKey(int16(kmsg.DescribeACLs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.fake.KeepControl()
		resp := req.ResponseKind().(*kmsg.DescribeACLsResponse)
		resp.ErrorCode = kerr.SecurityDisabled.Code
		return resp, nil, true
	})
}

// widenCommittedFetches raises the limit of read_committed fetches to the clients' default; those of their partitions still apply. kfake
// omits the aborted transactions of the partition at which a response reaches its limit, so their records would be delivered.
func (c *Cluster) widenCommittedFetches() {
	const defaultFetchMaxBytes = 50 << 20
	c.fake.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.fake.KeepControl()
		if fetch, ok := req.(*kmsg.FetchRequest); ok && fetch.IsolationLevel == 1 {
			fetch.MaxBytes = max(fetch.MaxBytes, defaultFetchMaxBytes)
		}
		return nil, nil, false
	})
}

// watchTopics creates topics on first use through CreateTopics. kfake can create them on Metadata by itself, but then keeps the new
// topic only in memory until a clean shutdown: acknowledged records would vanish with a kill.
func (c *Cluster) watchTopics() {
	c.fake.ControlKey(int16(kmsg.Metadata), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.fake.KeepControl()
		md, ok := req.(*kmsg.MetadataRequest)
		if !ok || !md.AllowAutoTopicCreation {
			return nil, nil, false
		}
		if missing := c.missing(md); len(missing) > 0 {
			c.fake.SleepControl(func() { c.create(missing) })
		}
		return nil, nil, false
	})
	c.fake.ControlKey(int16(kmsg.DeleteTopics), func(kmsg.Request) (kmsg.Response, error, bool) {
		c.fake.KeepControl()
		c.mu.Lock()
		defer c.mu.Unlock()
		clear(c.storedTopics)
		c.drops++
		return nil, nil, false
	})
	c.fake.ControlKey(int16(kmsg.CreateTopics), func(req kmsg.Request) (resp kmsg.Response, err error, handled bool) {
		c.fake.KeepControl()
		create, ok := req.(*kmsg.CreateTopicsRequest)
		if !ok || !c.begin(create) {
			return nil, nil, false
		}
		c.fake.SleepControl(func() { resp, err = c.createWithSettings(create) })
		return resp, err, true
	})
}

// begin notes topics that are created with settings. It returns false if there are none, or if they are noted already.
func (c *Cluster) begin(create *kmsg.CreateTopicsRequest) (begun bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range create.Topics {
		if len(t.Configs) > 0 && !c.creating[t.Topic] {
			c.creating[t.Topic], begun = true, true
		}
	}
	return begun
}

// createWithSettings adds the source of each config to the response. kfake omits it, and Kafka Streams, which creates its changelogs
// with configs, rejects such a response.
func (c *Cluster) createWithSettings(create *kmsg.CreateTopicsRequest) (kmsg.Response, error) {
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, t := range create.Topics {
			delete(c.creating, t.Topic)
		}
	}()
	ctx, cancel := context.WithTimeout(c.client.Context(), topicTimeout)
	defer cancel()
	again := *create
	resp, err := again.RequestWith(ctx, c.client)
	if err != nil {
		return nil, err
	}
	for i := range resp.Topics {
		for j := range resp.Topics[i].Configs {
			resp.Topics[i].Configs[j].Source = int8(kmsg.ConfigSourceDynamicTopicConfig)
		}
	}
	resp.SetVersion(create.GetVersion())
	return resp, nil
}

func (c *Cluster) missing(md *kmsg.MetadataRequest) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var names []string
	for _, t := range md.Topics {
		if t.Topic != nil && !c.storedTopics[*t.Topic] && kafka.LegalTopic(*t.Topic) {
			names = append(names, *t.Topic)
		}
	}
	return names
}

func (c *Cluster) create(names []string) {
	ctx, cancel := context.WithTimeout(c.client.Context(), topicTimeout)
	defer cancel()
	c.mu.Lock()
	drops := c.drops
	c.mu.Unlock()
	resps, err := c.admin.CreateTopics(ctx, c.defaultPartitions, -1, nil, names...)
	if err != nil {
		c.log.Warn("cannot create topics on first use", zap.Strings("topics", names), zap.Error(err))
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range resps {
		switch {
		case r.Err == nil:
			c.log.Info("topic created on first use", zap.String("topic", r.Topic), zap.Int32("partitions", r.NumPartitions))
		case errors.Is(r.Err, kerr.TopicAlreadyExists):
		default:
			c.log.Warn("cannot create a topic on first use", zap.String("topic", r.Topic), zap.Error(r.Err))
			continue
		}
		if drops == c.drops {
			c.storedTopics[r.Topic] = true
		}
	}
}

func (c *Cluster) ensure(ctx context.Context, t TopicSpec) error {
	ctx, cancel := context.WithTimeout(ctx, topicTimeout)
	defer cancel()
	resp, err := c.admin.CreateTopic(ctx, t.Partitions, -1, nil, t.Name)
	if err == nil {
		c.log.Info("topic created", zap.String("topic", t.Name), zap.Int32("partitions", resp.NumPartitions))
		return nil
	}
	if !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("--topics: cannot create topic %q: %w", t.Name, err)
	}
	details, err := c.admin.ListTopics(ctx, t.Name)
	if err != nil {
		return fmt.Errorf("--topics: cannot look up topic %q: %w", t.Name, err)
	}
	have := int32(len(details[t.Name].Partitions))
	switch {
	case have == t.Partitions:
		return nil
	case have > t.Partitions:
		c.log.Warn("the topic has more partitions than requested, and Kafka cannot remove any",
			zap.String("topic", t.Name), zap.Int32("partitions", have), zap.Int32("asked", t.Partitions))
		return nil
	}
	grown, err := c.admin.UpdatePartitions(ctx, int(t.Partitions), t.Name)
	if err == nil {
		err = grown.Error()
	}
	if err != nil {
		return fmt.Errorf("--topics: topic %q cannot grow from %d to %d partitions: %w", t.Name, have, t.Partitions, err)
	}
	c.log.Info("topic grown", zap.String("topic", t.Name), zap.Int32("from", have), zap.Int32("partitions", t.Partitions))
	return nil
}

// lockDir locks the directory for this process. The lock is released when the process exits, even by a crash.
func lockDir(dir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o640)
	if err != nil {
		return nil, fmt.Errorf("cannot lock the fake Kafka's directory: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		_ = f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fmt.Errorf("the directory %s is in use by another coordinatord", dir)
		}
		return nil, fmt.Errorf("cannot lock the directory %s: %w", dir, err)
	}
	return f, nil
}

// newClusterID returns an id in Kafka's form: 16 random bytes in URL-safe base64.
func newClusterID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return base64.RawURLEncoding.EncodeToString(b[:])
}

// logAdapter writes kfake's log lines to the daemon's log. Its informational lines matter only for debugging kfake.
type logAdapter struct{ log *zap.SugaredLogger }

func (l logAdapter) Logf(level kfake.LogLevel, format string, args ...any) {
	switch level {
	case kfake.LogLevelError:
		l.log.Errorf(format, args...)
	case kfake.LogLevelWarn:
		l.log.Warnf(format, args...)
	case kfake.LogLevelNone, kfake.LogLevelInfo, kfake.LogLevelDebug:
		l.log.Debugf(format, args...)
	}
}
