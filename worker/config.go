package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
	"github.com/coordinatord/coordinatord/worker/internal/engine"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

// Handler handles one record. It runs for one record of a key at a time. Its context is cancelled when the key's range is lost: the
// record is then not committed, and the new owner may already be handling it.
type Handler func(ctx context.Context, r *kgo.Record) error

// Worker is a unit of processing that gets a share of the keys.
type Worker struct {
	ID     string // unique in the group: 1 to 255 bytes of UTF-8. If two members claim one id, the newer member gets it.
	Weight uint32 // capacity relative to other workers; 0 means 100; at most 1,000,000
}

// Workers returns n workers of equal weight, with the ids prefix-0, prefix-1 and so on. The prefix must be unique among the processes
// of the group. An empty prefix is replaced by a random one.
func Workers(prefix string, n int) []Worker {
	if prefix == "" {
		prefix = randomID()
	}
	out := make([]Worker, n)
	for i := range out {
		out[i].ID = prefix + "-" + strconv.Itoa(i)
	}
	return out
}

// Reset is the offset reset policy (auto.offset.reset): it says where to start a partition for which the group has no committed
// offset. The coordinator resolves the offset once, for all members.
type Reset struct {
	kind keyrange.Reset
	age  time.Duration
}

// Earliest starts at the log start offset. It is the zero value.
func Earliest() Reset { return Reset{kind: keyrange.ResetEarliest} }

// Latest starts at the log end offset.
func Latest() Reset { return Reset{kind: keyrange.ResetLatest} }

// NoReset does not consume such a partition until an offset is committed for it.
func NoReset() Reset { return Reset{kind: keyrange.ResetNone} }

// Since starts at the first record that is younger than age, which is truncated to milliseconds.
func Since(age time.Duration) Reset { return Reset{keyrange.ResetDuration, age} }

// Fallback says what to do if the brokers do not support key ranges, that is, without coordinatord in front of them.
type Fallback uint8

// The fallbacks.
const (
	Fail         Fallback = iota // Run returns ErrNoKeyRanges
	ConsumePlain                 // the process consumes whole partitions, each in offset order, like any Kafka consumer
)

// Config configures a [Client]. Brokers, Group, Topics and Handler are required.
type Config struct {
	Brokers []string // bootstrap servers: coordinatord's address, as BOOTSTRAP= shows it
	Group   string
	Topics  []string
	Handler Handler
	// Workers are the workers that this process adds to the group; nil means one with a random id. Concurrency is the number of
	// records, of different keys, that each worker handles at once; 0 means 1.
	Workers     []Worker
	Concurrency int
	// InstanceID (group.instance.id) makes the process a static member: it neither releases its ranges nor leaves the group when it
	// stops, so it can restart within SessionTimeout without its ranges moving.
	InstanceID string
	Reset      Reset
	Fallback   Fallback

	SessionTimeout    time.Duration // how long the coordinator waits for a heartbeat; 0: 45 s
	RebalanceTimeout  time.Duration // how long the process may take to join; 0: 60 s
	HeartbeatInterval time.Duration // bounds how soon a rebalance is noticed; 0: 3 s, or SessionTimeout/3 if that is less
	CommitInterval    time.Duration // 0: 1 s
	// ShutdownTimeout is how long Run waits for handlers after its context has ended; then it cancels their contexts. 0: 30 s.
	ShutdownTimeout time.Duration
	// MaxRecords and MaxBytes bound the records queued in the process, over all workers (bytes of keys, values and headers); 0: 10,000
	// and 64 MiB. One fetch per partition comes on top. MaxRecordsPerKey bounds the queue of one key; 0: 64.
	MaxRecords       int
	MaxBytes         int64
	MaxRecordsPerKey int
	// DisableFilteredFetch makes the process read whole partitions. By default it asks the daemon for the records of its ranges only,
	// which saves traffic and costs the daemon processor time.
	DisableFilteredFetch bool
	// Backoff returns the delay after a failed attempt; attempts count from 1. Nil: 100 ms, doubling up to 30 s, less up to 20 %
	// jitter.
	Backoff func(attempt int) time.Duration
	// DeadLetterTopic receives the records whose handler returned a [Permanent] error, in order for each key. If it is empty, such
	// records are logged and skipped.
	DeadLetterTopic string

	// ExactlyOnce lets handlers call [Produce]. Their output, dead letters and the progress over their records are committed in one Kafka
	// transaction every CommitInterval, and the input is read with read_committed. A handler may still run more than once for a record;
	// the output of one run counts. The transactional id is Group, a slash, and InstanceID or else the first worker-id.
	ExactlyOnce bool
	// TransactionTimeout bounds writing and committing one transaction, and so how long one of a crashed process stays open. The time
	// that handlers take does not count. At most RebalanceTimeout; 0: 10 s, or RebalanceTimeout if that is less.
	TransactionTimeout time.Duration

	// OnAssigned, OnDraining and OnLost are called one at a time. OnDraining reports ranges that are being revoked: their running
	// handlers are finishing. The ranges are released only after it returns, so it may wait for the application's own pending work on
	// them; its context is cancelled if they are lost meanwhile. OnLost reports ranges that are already gone: no progress on them can
	// be committed any more. Handlers do not wait for OnAssigned or OnLost.
	OnAssigned func(ranges []Range)
	OnDraining func(ctx context.Context, ranges []Range)
	OnLost     func(ranges []Range)
	// Trace is called when a handler begins and when it ends, by the goroutine that runs it: for spans, logs and metrics.
	Trace func(Run)

	Logger *slog.Logger // nil: slog.Default
	// Options are added to each Kafka client: TLS, SASL, client id, hooks. Do not pass options that set a group, topics, partitions,
	// offsets or the isolation level (which is a setting of the group).
	Options []kgo.Opt
}

// withDefaults returns c with defaults applied, or a validation error.
func (c Config) withDefaults() (Config, error) {
	def(&c.Concurrency, 1)
	def(&c.SessionTimeout, 45*time.Second)
	def(&c.RebalanceTimeout, time.Minute)
	def(&c.HeartbeatInterval, min(3*time.Second, c.SessionTimeout/3))
	def(&c.CommitInterval, time.Second)
	def(&c.ShutdownTimeout, 30*time.Second)
	def(&c.MaxRecords, 10_000)
	def(&c.MaxBytes, 64<<20)
	def(&c.MaxRecordsPerKey, 64)
	if c.ExactlyOnce {
		def(&c.TransactionTimeout, min(10*time.Second, c.RebalanceTimeout))
	}
	if c.Backoff == nil {
		c.Backoff = defaultBackoff
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Workers == nil {
		c.Workers = []Worker{{ID: randomID()}}
	}
	c.Workers = append([]Worker(nil), c.Workers...)
	for i := range c.Workers {
		def(&c.Workers[i].Weight, krframe.UsualWeight)
	}
	return c, c.check()
}

func (c *Config) check() error {
	switch {
	case len(c.Brokers) == 0:
		return errors.New("worker: Brokers is empty")
	case c.Group == "":
		return errors.New("worker: Group is empty")
	case len(c.Topics) == 0:
		return errors.New("worker: Topics is empty")
	case c.Handler == nil:
		return errors.New("worker: Handler is nil")
	case len(c.Workers) == 0 || len(c.Workers) > krframe.MaxWorkers:
		return fmt.Errorf("worker: %d workers: there must be 1 to %d", len(c.Workers), krframe.MaxWorkers)
	case c.Concurrency < 0 || c.MaxRecords < 0 || c.MaxBytes < 0 || c.MaxRecordsPerKey < 0:
		return errors.New("worker: Concurrency, MaxRecords, MaxBytes and MaxRecordsPerKey must not be negative")
	case c.SessionTimeout < 0 || c.RebalanceTimeout < 0 || c.HeartbeatInterval < 0 || c.CommitInterval < 0 || c.ShutdownTimeout < 0:
		return errors.New("worker: timeouts and intervals must not be negative")
	case c.HeartbeatInterval > c.SessionTimeout/2:
		return fmt.Errorf("worker: HeartbeatInterval %v is more than half of SessionTimeout %v", c.HeartbeatInterval, c.SessionTimeout)
	case c.Reset.kind == keyrange.ResetDuration && c.Reset.age < time.Millisecond:
		return fmt.Errorf("worker: Since(%v): the age must be at least a millisecond", c.Reset.age)
	}
	seen := map[string]bool{}
	for _, w := range c.Workers {
		switch {
		case w.ID == "" || len(w.ID) > krframe.MaxWorkerID || !utf8.ValidString(w.ID):
			return fmt.Errorf("worker: the worker-id %q must be 1 to %d bytes of UTF-8", w.ID, krframe.MaxWorkerID)
		case seen[w.ID]:
			return fmt.Errorf("worker: the worker-id %q is listed twice", w.ID)
		case w.Weight > krframe.MaxWeight:
			return fmt.Errorf("worker: the weight %d of %q is more than %d", w.Weight, w.ID, krframe.MaxWeight)
		}
		seen[w.ID] = true
	}
	return nil
}

// limits divides the bounds of the process among its workers.
func (c *Config) limits(serial bool) scheduler.Limits {
	n := len(c.Workers)
	return scheduler.Limits{
		Records: max(c.MaxRecords/n, 2*c.Concurrency), Bytes: max(c.MaxBytes/int64(n), 1),
		Slot: c.MaxRecordsPerKey, Shelved: maxShelved, Serial: serial,
	}
}

// engine returns the engine's configuration. deadLetter receives permanently failed records; if it is nil they are skipped.
func (c *Config) engine(serial bool, limit batchLimit, deadLetter func(context.Context, *kgo.Record, Info, error) error) engine.Config {
	cfg := engine.Config{
		Handler: c.Handler, Limits: c.limits(serial), Backoff: c.Backoff, Log: c.Logger, Serial: serial,
	}
	if c.ExactlyOnce {
		cfg.Accept = limit.accept
	}
	if deadLetter != nil {
		cfg.DeadLetter = func(ctx context.Context, r *kgo.Record, i engine.Info, err error) error {
			return deadLetter(ctx, r, Info(i), err)
		}
	}
	if f := c.Trace; f != nil {
		cfg.Trace = func(r engine.Run) {
			f(Run{Info: Info(r.Info), Context: r.Context, Record: r.Record, Start: r.Start, End: r.End, Err: r.Err})
		}
	}
	if f := c.OnAssigned; f != nil {
		cfg.OnAssigned = func(rs []engine.Range) { f(ranges(rs)) }
	}
	if f := c.OnDraining; f != nil {
		cfg.OnDraining = func(ctx context.Context, rs []engine.Range) { f(ctx, ranges(rs)) }
	}
	if f := c.OnLost; f != nil {
		cfg.OnLost = func(rs []engine.Range) { f(ranges(rs)) }
	}
	for _, w := range c.Workers {
		cfg.Workers = append(cfg.Workers, engine.WorkerConfig{ID: w.ID, Concurrency: c.Concurrency})
	}
	return cfg
}

// maxShelved bounds the number of shelved keys (skipped now, refetched later) per partition. Each costs a few dozen bytes.
const maxShelved = 1024

func def[T comparable](v *T, fallback T) {
	var zero T
	if *v == zero {
		*v = fallback
	}
}

func defaultBackoff(attempt int) time.Duration {
	d := 30 * time.Second
	if attempt < 10 {
		d = min(d, 100*time.Millisecond<<(attempt-1))
	}
	return d - time.Duration(rand.Int64N(int64(d)/5))
}

func randomID() string { return "worker-" + strconv.FormatUint(rand.Uint64(), 36) }
