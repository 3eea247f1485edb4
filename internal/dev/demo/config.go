package demo

import (
	"fmt"
	"io"
	"time"
)

// Bounds of the settings.
const (
	MinWorkers = 2
	MaxWorkers = 31 // one more is added, and not more share a partition by default
	MinHandler = time.Millisecond
	MaxHandler = 200 * time.Millisecond
)

// Config configures the demo.
type Config struct {
	Workers  int           // that share the partition, MinWorkers to MaxWorkers
	Handler  time.Duration // processing time of a record, MinHandler to MaxHandler
	Seed     uint64        // seeds the order of the keys
	Out      io.Writer     // where the table and the summary go
	Terminal bool          // Out is a terminal: the table stays in its place
	Sizes    Sizes         // the zero value stands for UsualSizes
	Dir      string        // where the demo's directory is created; "": the system's temporary directory
}

// Sizes are the lengths of the demo's phases.
type Sizes struct {
	Plain   int // records that the plain consumer is measured with alone
	Backlog int // records for each worker, and for the plain consumer beside them
	// Calm is how long delays are measured before a key hangs, Hang is how long it hangs, and Moved is how long the workers are
	// observed after each further change.
	Calm, Hang, Moved time.Duration
	Session           time.Duration // session timeout, at least ten heartbeats: a crash goes unnoticed for that long
	Limit             time.Duration // the timeout of the whole demo, except for a few seconds of cleanup
}

// UsualSizes returns sizes for which the demo takes up to about 70 seconds, for any processing time.
func UsualSizes(handler time.Duration) Sizes {
	return Sizes{
		Plain:   min(400, int(4*time.Second/handler)),
		Backlog: min(2000, int(20*time.Second/handler)),
		Calm:    6 * time.Second, Hang: 8 * time.Second, Moved: 4 * time.Second,
		Session: 3 * time.Second, Limit: 80 * time.Second,
	}
}

func (c *Config) check() error {
	switch {
	case c.Workers < MinWorkers || c.Workers > MaxWorkers:
		return fmt.Errorf("there must be %d to %d workers, not %d", MinWorkers, MaxWorkers, c.Workers)
	case c.Handler < MinHandler || c.Handler > MaxHandler:
		return fmt.Errorf("a handler must take %v to %v, not %v", MinHandler, MaxHandler, c.Handler)
	}
	if c.Sizes == (Sizes{}) {
		c.Sizes = UsualSizes(c.Handler)
	}
	return nil
}

// Settings of the group and its members. All times are short, so that events that take minutes with Kafka's defaults take seconds
// here.
const (
	topic       = "flights"
	plainTopic  = "flights-plain"
	group       = "demo"
	plainGroup  = "demo-plain"
	plainWorker = "plain"

	heartbeat      = 100 * time.Millisecond
	commitInterval = 100 * time.Millisecond
	// uncommitted is how long before a crash a worker's finished records may still be uncommitted, with commits in flight.
	uncommitted = 20 * commitInterval
	shutdown    = 4 * time.Second

	// load is the rate of the steady feed, as a fraction of the capacity of all workers but one. That one will be busy with a hanging
	// key.
	load = 0.55
)
