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

// Config says what to show.
type Config struct {
	Workers  int           // that share the partition, MinWorkers to MaxWorkers
	Handler  time.Duration // what a record costs, MinHandler to MaxHandler
	Seed     uint64        // of the order of the keys
	Out      io.Writer     // where the table and the summary go
	Terminal bool          // Out is a terminal: the table stays in its place
	Sizes    Sizes         // the zero value stands for UsualSizes
	Dir      string        // where the directory of the demo is made; "": where temporary ones are
}

// Sizes say how long the parts of the demo are.
type Sizes struct {
	Plain   int // records that the plain consumer is measured with alone
	Backlog int // records for each worker, and for the plain consumer beside them
	// Calm is for how long delays are measured before a key hangs, Hang for how long it hangs, Moved for how long the others
	// are watched after each further change.
	Calm, Hang, Moved time.Duration
	Session           time.Duration // of the members, at least ten heartbeats: for so long nobody notices a crash
	Limit             time.Duration // of the whole, but for some seconds to clean up
}

// UsualSizes returns sizes for which the demo takes up to about 70 seconds, whatever a record costs.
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

// What the group and its members are told. Everything is short, so that what takes minutes with Kafka's defaults is seen
// here within seconds.
const (
	topic       = "flights"
	plainTopic  = "flights-plain"
	group       = "demo"
	plainGroup  = "demo-plain"
	plainWorker = "plain"

	heartbeat      = 100 * time.Millisecond
	commitInterval = 100 * time.Millisecond
	// uncommitted is how much of a worker's past a crash may take back: some commits may be on their way.
	uncommitted = 20 * commitInterval
	shutdown    = 4 * time.Second

	// load is the part of what all workers but one can do that the steady feed takes: one of them will be busy with a key
	// that hangs.
	load = 0.55
)
