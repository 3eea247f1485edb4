package lab

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// recoveryTimeout bounds the wait for clients to be served again, and for a node to catch up.
const recoveryTimeout = time.Minute

// Load is a running set of clients.
type Load interface {
	// Served waits until each client has had a new request answered, and returns when the last answer came.
	Served(ctx context.Context) (time.Time, error)
}

// Trial is a cluster under load.
type Trial struct {
	*Cluster
	Load     Load
	Downtime time.Duration // the least time that a killed node stays down while the others serve
}

// Outcome is what one fault did.
type Outcome struct {
	Leader *Node // before the fault
	// Recovery is the time from the fault until the load was served. A fault of fixed duration is waited out first.
	Recovery   time.Duration
	InSnapshot int // nodes that were killed in the middle of a snapshot
}

// Inject injects a fault, repairs it, and requires that the load is served. The load judges the answers when it is stopped.
func (t Trial) Inject(ctx context.Context, f Fault) (Outcome, error) {
	// Without this check the fault would do nothing, and the test would pass.
	if f.needs.network && t.net == nil || slices.ContainsFunc(f.needs.tags, func(tag string) bool { return !slices.Contains(t.tags, tag) }) {
		return Outcome{}, fmt.Errorf("%s: the cluster was not built for this fault; see Options.Faults", f.Name)
	}
	leader, err := t.Leader(ctx)
	if err != nil {
		return Outcome{}, err
	}
	in := &incident{Trial: t, leader: leader, followers: t.Others(leader), began: time.Now(), outcome: Outcome{Leader: leader}}
	if err = f.run(ctx, in); err == nil && in.outcome.Recovery == 0 {
		err = in.served(ctx)
	}
	if err != nil {
		return in.outcome, fmt.Errorf("%s: %w", f.Name, err)
	}
	return in.outcome, nil
}

// incident is one injection of a fault.
type incident struct {
	Trial
	leader    *Node
	followers []*Node
	began     time.Time
	outcome   Outcome
}

// served waits until the load is served. The first call measures the recovery.
func (in *incident) served(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	at, err := in.Load.Served(ctx)
	if err == nil && in.outcome.Recovery == 0 {
		in.outcome.Recovery = at.Sub(in.began)
	}
	return err
}

func (in *incident) kill(nodes ...*Node) {
	in.Kill(nodes...)
	for _, n := range nodes {
		if _, unfinished := n.Log.Snapshots(); unfinished {
			in.outcome.InSnapshot++
		}
	}
}
