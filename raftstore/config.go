package raftstore

import (
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// Defaults of Config.
const (
	defaultSingleVoterTimeout = 25 * time.Millisecond
	maxSingleVoterTimeout     = 100 * time.Millisecond
	defaultClusterTimeout     = 500 * time.Millisecond
	defaultSnapshotInterval   = 10 * time.Second
	defaultSnapshotThreshold  = 20_000
	defaultSnapshotBytes      = 256 << 20
	defaultTrailingLogs       = 50_000
	// A single voter has no follower that could need old entries, and a short log opens faster.
	defaultSingleVoterTrailingLogs = 1_024
	defaultWriteBehind             = time.Second
	defaultQueueBytes              = 8 << 20
	defaultProposeTimeout          = 5 * time.Second
	defaultStallTimeout            = 5 * time.Second
)

// Config says where and how a shard's log is kept.
type Config struct {
	NodeID    uint64 // --node-id, at least 1
	Shard     uint32 // 0
	Dir       string // --data-dir
	ClusterID string // Kafka's cluster.id, recorded in the directory; a mismatch refuses to open. Empty: not known yet (see Store.SetClusterID)

	// StreamLayer carries Raft's RPCs; nil: this node is a single voter, and dials nothing. It must dial addresses of the form
	// id@host:port, or id@host:port,host:port, to be tried in turn. Its Addr is the address that other nodes dial. Store.Close closes it.
	StreamLayer raft.StreamLayer
	Peers       []Peer // --cluster: the voters that an empty directory begins with; empty without Join: this node alone
	Join        bool   // --join: an empty directory begins without voters, and waits to be added to an existing cluster
	// Found is called to bootstrap a cluster of several voters from an empty directory (see [Founding]). It may block.
	Found func(f Founding) (founders map[uint64]string, err error)
	// LeaderChanged, if set, is called with the id of each new leader, or 0 while none is known. It must not block.
	LeaderChanged func(leader uint64)
	// MembersChanged, if set, is called when a Raft configuration is applied. It must not block.
	MembersChanged func()

	HeartbeatTimeout  time.Duration // 500 ms in a cluster, at most 100 ms for a single voter (25 ms by default)
	SnapshotInterval  time.Duration // default 10 s
	SnapshotThreshold uint64        // entries, default 20000
	SnapshotBytes     uint64        // log bytes since the last snapshot that force one, default 256 MiB
	TrailingLogs      uint64        // entries kept behind a snapshot, default 50000 (1024 for a single voter), fewer if they exceed SnapshotBytes
	WriteBehind       time.Duration // shortest time between updates of the materialised copy, default 1 s; they also wait for the log to grow
	QueueBytes        int           // bytes of commands waiting to be proposed before Propose refuses, default 8 MiB
	ProposeTimeout    time.Duration // how long a command may wait for its commit before Handler.Failed reports an unknown outcome, default 5 s
	StallTimeout      time.Duration // how long one write to the log may take before the disk is considered stalled, default 5 s

	// Fatal is called when a write or sync has failed, which leaves the file's contents unknown, and when a committed entry cannot be
	// read, since it must not be skipped. It must not return in production; the default logs and exits with status 1. If it does return,
	// the store acknowledges no more commands.
	Fatal    func(err error)
	Observer Observer // optional
	Logger   *zap.Logger

	wrapLog func(closableLog) closableLog // tests put a faulty disk here
	cluster bool                          // the node belongs to a cluster although it has no StreamLayer, as in Recover
}

// Peer is an initial voter.
type Peer struct {
	ID   uint64 `json:"id"`
	Addr string `json:"addr"` // host:port
}

// Observer receives measurements for metrics. It is called on hot paths from several goroutines at once: it must neither block nor
// allocate.
type Observer interface {
	// Proposed reports a batch that was handed to Raft: its commands, and their bytes with framing.
	Proposed(commands, bytes int)
	// Synced reports how long one append to the log took, including its syncs.
	Synced(entries int, d time.Duration)
	// Committed reports how long a batch of this node took from being handed to Raft until it was applied.
	Committed(d time.Duration)
	// Materialised reports how many changes were written to the materialised copy, and how long that took.
	Materialised(changes int, d time.Duration)
}

// singleVoter reports whether this node is and stays the only voter.
func (c *Config) singleVoter() bool { return c.StreamLayer == nil && !c.cluster }

// validate refuses contradictory values and fills in the defaults.
func (c *Config) validate() error {
	if c.NodeID == 0 {
		return errors.New("raftstore: the node id must be at least 1")
	}
	if c.Dir == "" {
		return errors.New("raftstore: no data directory is given")
	}
	if err := c.validatePeers(); err != nil {
		return err
	}
	if c.QueueBytes < 0 {
		return fmt.Errorf("raftstore: the queue's bound of %d bytes is negative", c.QueueBytes)
	}
	for _, d := range []time.Duration{c.HeartbeatTimeout, c.SnapshotInterval, c.WriteBehind, c.ProposeTimeout, c.StallTimeout} {
		if d < 0 {
			return fmt.Errorf("raftstore: the duration %s is negative", d)
		}
	}
	c.applyDefaults()
	if c.singleVoter() && c.HeartbeatTimeout > maxSingleVoterTimeout {
		c.HeartbeatTimeout = maxSingleVoterTimeout
	}
	return nil
}

func (c *Config) validatePeers() error {
	if len(c.Peers) == 0 {
		if c.singleVoter() && c.Join {
			return errors.New("raftstore: Join needs a StreamLayer")
		}
		return nil
	}
	if len(c.Peers) > 1 && !c.Join && c.Found == nil {
		return errors.New("raftstore: several Peers need a Found function")
	}
	self := false
	ids := make(map[uint64]bool, len(c.Peers))
	addrs := make(map[string]bool, len(c.Peers))
	for _, p := range c.Peers {
		if p.ID == 0 {
			return errors.New("raftstore: a voter's node id must be at least 1")
		}
		if _, _, err := net.SplitHostPort(p.Addr); err != nil {
			return fmt.Errorf("raftstore: the address %q of voter %d is not host:port: %w", p.Addr, p.ID, err)
		}
		if ids[p.ID] {
			return fmt.Errorf("raftstore: voter %d is named twice", p.ID)
		}
		if addrs[p.Addr] {
			return fmt.Errorf("raftstore: the address %s is given to two voters", p.Addr)
		}
		ids[p.ID], addrs[p.Addr] = true, true
		self = self || p.ID == c.NodeID
	}
	if !self && !c.Join {
		return fmt.Errorf("raftstore: this node, %d, is not among the voters", c.NodeID)
	}
	if c.singleVoter() && len(c.Peers) > 1 {
		return errors.New("raftstore: several Peers need a StreamLayer")
	}
	return nil
}

func (c *Config) applyDefaults() {
	heartbeat, trailing := defaultClusterTimeout, uint64(defaultTrailingLogs)
	if c.singleVoter() {
		heartbeat, trailing = defaultSingleVoterTimeout, defaultSingleVoterTrailingLogs
	}
	orDefault(&c.HeartbeatTimeout, heartbeat)
	orDefault(&c.SnapshotInterval, defaultSnapshotInterval)
	orDefault(&c.SnapshotThreshold, defaultSnapshotThreshold)
	orDefault(&c.SnapshotBytes, defaultSnapshotBytes)
	orDefault(&c.TrailingLogs, trailing)
	orDefault(&c.WriteBehind, defaultWriteBehind)
	orDefault(&c.QueueBytes, defaultQueueBytes)
	orDefault(&c.ProposeTimeout, defaultProposeTimeout)
	orDefault(&c.StallTimeout, defaultStallTimeout)
	if c.Logger == nil {
		c.Logger = zap.NewNop()
	}
	if c.Fatal == nil {
		log := c.Logger
		c.Fatal = func(err error) {
			log.Error("fatal error of the Raft store, exiting", zap.Error(err))
			_ = log.Sync()
			os.Exit(1)
		}
	}
}

func orDefault[T comparable](v *T, d T) {
	var zero T
	if *v == zero {
		*v = d
	}
}
