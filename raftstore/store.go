package raftstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// Errors of Propose and of Failed.
var (
	ErrNotLeader = errors.New("raftstore: this node does not lead")
	ErrBusy      = errors.New("raftstore: too many bytes wait to be proposed")
	ErrClosed    = errors.New("raftstore: closed")
	ErrTooLarge  = errors.New("raftstore: the command is larger than everything that may wait")
	ErrTimeout   = errors.New("raftstore: the command was not committed in time")

	errStalled = errors.New("raftstore: the disk is stalled, and another voter can lead only when this process ends")
)

// Store is one shard's replicated log.
type Store struct {
	cfg     Config
	handler Handler
	log     *zap.Logger

	dirMu sync.Mutex // guards dir.id
	dir   *directory
	files *files

	poison    *poison
	proposer  *proposer
	fsm       *fsm
	materials *materialiser
	confirmer *confirmer
	raft      *raft.Raft
	running   atomic.Pointer[raft.Raft] // the field raft, for callers that may run while Raft starts
	transport io.Closer

	clusterTransport *clusterTransport // nil for a single voter
	layer            *watchedLayer     // likewise
	overlapped       *overlappedLog    // likewise
	reloadMu         sync.Mutex        // one change of Raft's configuration at a time
	elections        elections
	changing         atomic.Bool // a change of the members is under way
	correcting       atomic.Bool // one by correctAddress

	notify chan bool
	stop   chan struct{}
	wg     sync.WaitGroup // everything that ends with stop
	sender sync.WaitGroup // the proposer's goroutines

	leadMu      sync.Mutex
	leading     uint64 // the term of the last Handler.Lead; 0 after Resign
	barrierSent atomic.Pointer[time.Time]

	refusals   refusals
	leftBehind atomic.Bool // see installed

	stallLogged       bool // owned by the housekeeping goroutine
	behind            bool // likewise, once it runs: the newest snapshot was old at the start
	snapshotLog       atomic.Uint64
	snapshotRequested chan struct{}
	closeOnce         sync.Once
	closeErr          error
}

// Open opens or creates the data directory, loads the newer of the materialised copy and the newest snapshot into h,
// and starts Raft. Errors are one sentence for the operator (directory in use, another node's directory, another Kafka
// cluster's, a newer format).
//
// Handler.Load is called before Open returns, and other methods may be. The handler must be running from then until Close has returned. A
// fresh directory loads the empty state at index 0. A log in the store bbolt or wal is converted to segments.
func Open(cfg Config, h Handler) (*Store, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	s := &Store{
		cfg: cfg, handler: h, log: cfg.Logger.With(zap.Uint32("shard", cfg.Shard)), poison: &poison{fatal: cfg.Fatal},
		notify: make(chan bool, 16), stop: make(chan struct{}), snapshotRequested: make(chan struct{}, 1), confirmer: newConfirmer(cfg.HeartbeatTimeout),
	}
	var err error
	s.dir, err = openDirectory(&s.cfg)
	if err != nil {
		return nil, err
	}
	if err := s.start(); err != nil {
		s.abort()
		return nil, err
	}
	return s, nil
}

func (s *Store) start() error {
	files, damage, err := openFiles(&s.cfg, s.dir.id.LogStore, s.poison)
	if err != nil {
		return err
	}
	s.files = files
	b, err := files.boot(&s.cfg, s.handler, damage)
	if err != nil {
		return err
	}
	empty := false
	if b.copied == nil {
		if empty, err = files.empty(s.dir); err != nil {
			return err
		}
	}
	if err := files.convert(&s.cfg, s.dir); err != nil {
		return err
	}
	if empty {
		if err := s.initialise(); err != nil {
			return err
		}
	}
	if err := s.dir.markLog(); err != nil {
		return err
	}
	if !s.cfg.singleVoter() {
		if err := files.ensureSendable(b, s.log); err != nil {
			return err
		}
		files.snapshots.unreadable = s.requestSnapshot // Raft would try to send the same one until the next is due
	}
	s.proposer, err = newProposer(&s.cfg, s.handler)
	if err != nil {
		return err
	}
	at := b.pos.index
	if b.renew {
		at = 0
	}
	s.materials = newMaterialiser(files.state, at, s.poison, s.cfg.Observer)
	s.fsm = &fsm{handler: s.handler, proposer: s.proposer, materials: s.materials, poison: s.poison, led: s.led, configured: s.configured, installed: s.installed}
	s.fsm.restored(b.pos)
	s.fsm.snapshotIndex.Store(b.snapshotIndex)
	if b.renew && b.pos.index > 0 {
		s.materials.enqueue(job{pos: b.pos, changes: b.rewrite, replace: true})
	}
	if err := s.startRaft(b); err != nil {
		return err
	}
	// Raft counts from where it started: a process that is often killed would never truncate its log.
	s.behind = b.lag >= s.cfg.SnapshotThreshold
	s.run()
	return nil
}

func (s *Store) startRaft(b *booted) error {
	logs, stable := raft.LogStore(s.files.log), raft.StableStore(s.files.stable)
	if !s.cfg.singleVoter() {
		s.overlapped = newOverlappedLog(logs, func() bool {
			r := s.running.Load()
			return r != nil && r.State() == raft.Leader
		})
		s.fsm.overlapped, stable = s.overlapped, orderedStable{stable, s.overlapped}
		// Replication reads the newest entries. A single voter never does, and a cache would only keep its batches alive.
		cache, err := raft.NewLogCache(logCacheEntries, s.overlapped)
		if err != nil {
			return err
		}
		logs = cache
	}
	s.files.snapshots.offerCopy(b.copied)
	if err := s.checkConfiguration(logs); err != nil {
		return err
	}
	transport, closer := s.newTransport()
	s.transport = closer
	var err error
	s.raft, err = raft.NewRaft(s.raftConfig(), s.fsm, logs, stable, s.files.snapshots, transport)
	s.files.snapshots.offerCopy(nil)
	if err != nil {
		return fmt.Errorf("raftstore: Raft cannot start in %s: %w", s.files.dir, err)
	}
	s.running.Store(s.raft)
	if s.clusterTransport != nil {
		s.clusterTransport.passing.Go(s.clusterTransport.pass)
	}
	s.elections.watch(s.raft)
	s.proposer.raft = s.raft
	s.proposer.lost = s.resign
	s.proposer.refused = s.refused
	s.confirmer.raft, s.confirmer.voters = s.raft, s.voters
	return nil
}

// checkConfiguration checks the voters before Raft contacts them.
func (s *Store) checkConfiguration(logs raft.LogStore) error {
	_, nowhere := raft.NewInmemTransport("")
	c := s.raftConfig()
	c.Logger = hclog.NewNullLogger()
	have, err := raft.GetConfiguration(c, s.fsm, logs, s.files.stable, s.files.snapshots, nowhere)
	if err != nil {
		return fmt.Errorf("raftstore: Raft cannot start in %s: %w", s.files.dir, err)
	}
	if err := s.checkVoters(have); err != nil {
		return fmt.Errorf("%w (directory %s)", err, s.cfg.Dir)
	}
	return nil
}

const (
	logCacheEntries = 128
	// closeGrace is how long Raft may take to shut down after the caller's context has ended. An idle Raft needs a millisecond.
	closeGrace = 250 * time.Millisecond
	// maxAppendEntries entries of up to 256 KiB make a message of at most 8 MiB.
	maxAppendEntries = 32
)

func (s *Store) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = serverID(s.cfg.NodeID)
	c.HeartbeatTimeout, c.ElectionTimeout = s.cfg.HeartbeatTimeout, s.cfg.HeartbeatTimeout
	c.LeaderLeaseTimeout = s.cfg.HeartbeatTimeout
	if !s.cfg.singleVoter() {
		c.LeaderLeaseTimeout = s.cfg.HeartbeatTimeout / 2
	}
	c.CommitTimeout = min(c.CommitTimeout, max(s.cfg.HeartbeatTimeout/4, time.Millisecond))
	c.MaxAppendEntries = maxAppendEntries
	c.SnapshotInterval, c.SnapshotThreshold = s.cfg.SnapshotInterval, s.cfg.SnapshotThreshold
	c.TrailingLogs = s.cfg.TrailingLogs
	c.ShutdownOnRemove = false
	c.NoSnapshotRestoreOnStart = true // boot has loaded the newest copy there is
	c.NoLegacyTelemetry = true
	c.NotifyCh = s.notify
	c.Logger = newHCLog(s.cfg.Logger, s.cfg.singleVoter())
	return c
}

func (s *Store) run() {
	for _, f := range []func(){s.watchLeadership, s.watchElections, s.watchPeers, s.runPeriodicChecks, s.writeBehind, s.takeSnapshots, s.confirmer.run} {
		s.wg.Go(f)
	}
	s.sender.Go(s.proposer.send)
	s.sender.Go(s.proposer.reportFailures)
}

// Propose queues one command. It never blocks and copies cmd. The outcome comes through Handler.Apply with the same ref, or through
// Handler.Failed. After an error here (ErrNotLeader, ErrBusy, ErrTooLarge, ErrClosed) neither is called.
func (s *Store) Propose(ref Ref, cmd []byte) error { return s.proposer.propose(ref, cmd) }

// Confirm calls done once this node has verified that it is still the leader (a single voter: at once), so that state read before the
// call was not stale. Concurrent calls share one round of heartbeats. done must not block.
func (s *Store) Confirm(done func(err error)) {
	s.proposer.mu.Lock()
	term, closed := s.proposer.term, s.proposer.closed
	s.proposer.mu.Unlock()
	switch {
	case closed:
		done(ErrClosed)
	case term == 0:
		done(ErrNotLeader)
	case s.cfg.singleVoter():
		done(nil)
	default:
		s.confirmer.add(done)
	}
}

// SetClusterID records Kafka's cluster.id in a directory that has none yet, and refuses another one.
func (s *Store) SetClusterID(id string) error {
	if id == "" {
		return errors.New("raftstore: Kafka's cluster.id is empty")
	}
	s.dirMu.Lock()
	defer s.dirMu.Unlock()
	return s.dir.setClusterID(id)
}

// Identity returns the data directory's metadata.
func (s *Store) Identity() Identity {
	s.dirMu.Lock()
	defer s.dirMu.Unlock()
	return s.dir.id
}

// Close transfers leadership if another voter can take it, writes the materialised copy, and closes the files. It waits for pending
// commands until ctx is done. The handler must be running until Close has returned. If the disk is stalled, Close returns an error soon
// after ctx is done, and the directory stays locked until the process ends.
func (s *Store) Close(ctx context.Context) error {
	s.closeOnce.Do(func() { s.closeErr = s.close(ctx) })
	return s.closeErr
}

func (s *Store) close(ctx context.Context) error {
	s.proposer.close()
	drained := s.proposer.drained(ctx.Done())
	s.HandOver(ctx)
	s.resign(0)
	down := make(chan error, 1)
	go func() { down <- s.stopRaft() }()
	var err error
	select {
	case err = <-down:
	case <-ctx.Done():
		select {
		case err = <-down:
		case <-time.After(closeGrace):
			// A write does not return. The files must stay open under it.
			return fmt.Errorf("raftstore: the disk is stalled, and %s is left as after a crash: %w", s.cfg.Dir, ctx.Err())
		}
	}
	s.halt(drained)
	if !s.poison.failed.Load() {
		s.fsm.collect() // nothing is applied any more
	}
	s.materials.close()
	return errors.Join(err, s.closeFiles())
}

// stopRaft returns once nothing writes to the log any more.
func (s *Store) stopRaft() (err error) {
	if s.raft != nil {
		err = s.raft.Shutdown().Error()
	}
	if s.overlapped != nil {
		s.overlapped.close()
	}
	return err
}

// halt ends the goroutines. Futures that Raft left unresolved at shutdown never resolve, and are not waited for.
func (s *Store) halt(drained bool) {
	close(s.stop)
	close(s.confirmer.stop)
	close(s.proposer.stop)
	s.wg.Wait()
	answered := make(chan struct{})
	go func() {
		s.sender.Wait()
		close(answered)
	}()
	if drained {
		<-answered
		return
	}
	select {
	case <-answered:
	case <-time.After(closeGrace):
	}
}

func (s *Store) closeFiles() error {
	errs := []error{s.transport.Close()}
	errs = append(errs, s.files.log.Close(), s.files.stable.Close(), s.files.state.Close())
	s.dir.close()
	return errors.Join(errs...)
}

// abort undoes a start that failed.
func (s *Store) abort() {
	_ = s.stopRaft()
	if s.materials != nil {
		s.materials.close()
	}
	if s.transport != nil {
		_ = s.transport.Close()
	}
	if s.files != nil {
		s.files.close()
	}
	s.dir.close()
}
