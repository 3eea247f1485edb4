// Package homes runs a [handover.Machine] on the leader for each group that needs one, and carries out its actions.
package homes

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/connlimit"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/home/handover"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// scanInterval is how often the leader looks for groups that need a machine without a request of theirs, as after a change of flags.
const scanInterval = 2 * time.Second

// Config configures a [Driver]. All fields are required. The functions without a context must not block.
type Config struct {
	Directory *kafka.Directory
	Logger    *zap.Logger
	Metrics   prometheus.Registerer
	// Enabled and Mirrors report whether homes are on and all groups are mirrored.
	Enabled, Mirrors func() bool
	// Selected reports whether the operator wants the daemon to coordinate a group.
	Selected func(group string) bool
	// Named is Selected without the default, which matches all groups.
	Named func(group string) bool
	// ClusterVersion returns the version that all daemons have.
	ClusterVersion func() version.Version
	// QueryMembers returns the gateways' notes of members, by group.
	QueryMembers func(ctx context.Context, groups []string) map[string][]transit.Member
	// Order gives all gateways an order.
	Order func(context.Context, transit.Order)
	// Limits returns the daemon's present group settings.
	Limits func() handover.Limits
	// Starts returns the evidence of each partition without a commit.
	Starts func(ctx context.Context, q StartQuery) ([]Start, error)
}

// Driver is safe for concurrent use after [Driver.Attach].
type Driver struct {
	cfg      Config
	warnings *zap.Logger // sampled, since an outage strikes all groups
	pool     *guardmember.Pool
	loop     *coordinator.Loop
	mirror   *migrate.Mirror
	queries  chan memberQuery
	elected  chan struct{} // capacity 1
	turns    chan struct{} // a semaphore of takeovers
	releases chan struct{} // likewise, of the releases of empty groups
	progress progress
	leads    atomic.Bool
	running  sync.WaitGroup // the goroutines of a term

	mu      sync.Mutex      // never held while waiting for the loop
	term    context.Context // nil: no runner may start
	endTerm context.CancelFunc
	runners map[string]*runner

	electedAt time.Time // guarded by mu; valid while it leads
}

// New returns a driver that has dialed nothing yet. The caller closes it.
func New(cfg Config) (*Driver, error) {
	const linesPerMinute = 5
	sampled := zap.WrapCore(func(c zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(c, time.Minute, linesPerMinute, 0)
	})
	d := &Driver{
		cfg: cfg, warnings: cfg.Logger.WithOptions(sampled), queries: make(chan memberQuery), elected: make(chan struct{}, 1), endTerm: func() {},
		runners: make(map[string]*runner), turns: make(chan struct{}, maxTakeovers), releases: make(chan struct{}, maxReleases),
	}
	pool, err := guardmember.New(guardmember.Config{
		Directory: cfg.Directory, Logger: cfg.Logger, Owner: d.owner, Leaves: d.guardLeaves, Sessions: cfg.sessionsOf,
		Files: connlimit.JoinsWithin(connlimit.OpenFiles()),
	})
	if err != nil {
		return nil, err
	}
	d.pool = pool
	d.registerGauges()
	return d, nil
}

// Attach gives the driver the parts that also call it.
func (d *Driver) Attach(loop *coordinator.Loop, mirror *migrate.Mirror) {
	d.loop = loop
	d.mirror = mirror
	mirror.Attach(d.pool)
}

// Flush waits for the guard members that are about to leave, or until ctx ends. After a stop they would hold off Kafka's consumers for their session.
func (d *Driver) Flush(ctx context.Context) {
	for d.guardsEmptyGroup() {
		if !await.Sleep(ctx, 10*guardPoll) {
			return
		}
	}
}

func (d *Driver) guardsEmptyGroup() (found bool) {
	d.loop.ReadImage(func(st *image.State) {
		for name, record := range d.loop.Homes() {
			im := st.Group(name)
			leaves := (im == nil || len(im.Members) == 0 && len(im.Staged) == 0) && !wouldDuplicate(st, im)
			leaves = leaves && (st.App(name) == nil || !d.pool.Status(name).Contested)
			guard := d.pool.Status(name)
			found = found || leaves && (record.Phase == home.Returning || guard.Held && (!guard.Leads || awaitsDeletion(st, name)))
		}
	})
	return found
}

// Close leaves the guard members to the next leader.
func (d *Driver) Close() { d.pool.Close() }

// Lead reports the start of leadership after the loop has been told, or its end. It does not block.
func (d *Driver) Lead(leads bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.leads.Store(leads)
	d.electedAt = time.Now()
	d.endTerm()
	await.Signal(d.elected)
}

// Run works until ctx ends.
func (d *Driver) Run(ctx context.Context) {
	for {
		select {
		case <-d.elected:
			d.runTerm(ctx)
		case <-ctx.Done():
			return
		}
	}
}

func (d *Driver) runTerm(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.mu.Lock()
	d.term, d.endTerm = ctx, cancel
	d.mu.Unlock()
	d.running.Go(func() { d.serveQueries(ctx) })
	d.running.Go(func() { d.repeatProofs(ctx) })
	for more := d.leads.Load(); more; more = await.Sleep(ctx, scanInterval) {
		d.scan()
	}
	cancel()
	d.mu.Lock()
	d.term = nil
	d.mu.Unlock()
	d.running.Wait()
}

// guardsAll reports whether groups without a record get a guard member.
func (d *Driver) guardsAll() bool { return d.cfg.Mirrors() && d.cfg.Enabled() }

func (d *Driver) scan() {
	all, enabled := d.guardsAll(), d.cfg.Enabled()
	var names []string
	d.loop.ReadImage(func(st *image.State) {
		for name, record := range d.loop.Homes() {
			im := st.Group(name)
			if rests := record.Phase == home.Unguarded && im != nil && len(im.Members) == 0; !rests || !enabled {
				names = append(names, name)
			}
		}
		if !all {
			return
		}
		for _, im := range st.Groups() {
			if len(im.Members) > 0 {
				names = append(names, im.Name)
			}
		}
	})
	for _, name := range names {
		d.start(name)
	}
}

func (d *Driver) start(group string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.startLocked(group)
}

// startLocked returns the runner of a group, or nil if this daemon does not lead.
func (d *Driver) startLocked(group string) *runner {
	if d.term == nil {
		return nil
	}
	r := d.runners[group]
	if r == nil {
		r = &runner{Driver: d, group: strings.Clone(group), wake: make(chan struct{}, 1)}
		d.runners[r.group] = r
		term := d.term
		d.running.Go(func() { r.run(term) })
	}
	return r
}

// store replaces a record. It has no timeout, since no machine may act while the outcome is open.
func (d *Driver) store(ctx context.Context, group string, old, next home.Record, reason string, following ...image.Record) error {
	next = d.marked(old, next)
	err := d.loop.Replicate(ctx, append([]image.Record{&image.Home{Group: group, Previous: old.Epoch, Record: next}}, following...))[0]
	if err == nil && next.Phase != old.Phase {
		d.cfg.Logger.Info("the group changes its phase", zap.String("group", group), zap.Stringer("phase", next.Phase), zap.String("reason", reason))
	}
	return err
}

// OnKafka makes Kafka the home of a group that is empty on the daemon and has members there. It reports whether Kafka is the home.
func (d *Driver) OnKafka(group string) bool {
	if old := d.loop.Home(group); d.mayReplace(old) {
		next := old.Successor(home.OnKafka, time.Now().UnixMilli())
		if d.store(context.Background(), group, old, next, "it has members on Kafka") == nil {
			d.start(group)
		}
	}
	return d.loop.Home(group).Phase.AtKafka()
}

// Adopted notes that an empty group has taken Kafka's offsets.
func (d *Driver) Adopted(group string) {
	if old := d.loop.Home(group); d.mayReplace(old) && !old.FromKafka {
		next := old.Successor(home.Unguarded, time.Now().UnixMilli())
		next.FromKafka = true
		_ = d.store(context.Background(), group, old, next, "it begins at Kafka's offsets") // otherwise it counts as begun on the daemon
	}
}

// mayReplace reports whether a request may replace a record. In the other phases only the machine does.
func (d *Driver) mayReplace(r home.Record) bool {
	return (r.Phase == home.None || r.Phase == home.Unguarded) && d.cfg.Enabled()
}

// Guard is for [migrate.Config]. Until Kafka's offsets are copied it hides the guard member, through which the mirror would overwrite them.
func (d *Driver) Guard(group string) (guardmember.Identity, bool) {
	if record := d.loop.Home(group); record.Phase.AtKafka() && d.published(group).copied != record.Epoch {
		return guardmember.Identity{}, false
	}
	return d.pool.Identity(group)
}

// Follows is for [migrate.Config].
func (d *Driver) Follows(group string) bool {
	record := d.loop.Home(group)
	return (record.FromKafka || d.cfg.Mirrors()) && !record.Phase.AtKafka()
}

// Status is a group's home, for operators.
type Status struct {
	home.Record
	Reason  string // see [handover.Machine.Reason]; only the leader has it
	Exposed bool   // see [handover.Machine.Exposed]; likewise
	Hidden  string // see [handover.View.Hidden]; likewise
	Bound   string // see [handover.Group.Bound]; likewise
}

// StuckReturn describes a return that has kept the members without partitions for a minute or more, or for which a hidden topic waits;
// "": there is none.
func (s Status) StuckReturn(now time.Time) string {
	if s.Hidden != "" {
		return handover.HiddenReason(s.Hidden)
	}
	if s.Phase != home.Returning || now.Sub(time.UnixMilli(int64(s.Epoch))) < time.Minute {
		return ""
	}
	return strings.TrimSuffix("its return to Kafka has lasted for over a minute: "+s.Reason, ": ")
}

// Status does not block.
func (d *Driver) Status(group string) Status {
	state := d.published(group)
	if state.overdue() && !state.exposed {
		state.reason, state.exposed = overdueReason, true
	}
	return Status{d.loop.Home(group), state.explained(), state.exposed, state.hidden, state.bound}
}

func (d *Driver) published(group string) published {
	d.mu.Lock()
	defer d.mu.Unlock()
	if r := d.runners[group]; r != nil {
		return r.state
	}
	return published{}
}
