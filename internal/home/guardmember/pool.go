package guardmember

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

const (
	// ClientID is the client id by which a guard member is recognized.
	ClientID = "coordinatord-guard"
	// DefaultSession is Kafka's default session timeout in both protocols.
	DefaultSession = 45 * time.Second
)

var (
	// ErrNotAlone means that Kafka's group has a member that was not to be removed, and may read the same topics.
	ErrNotAlone = errors.New("the group has other members on Kafka")
	// ErrLost means that Kafka's group has no guard member, so others may have consumed there.
	ErrLost = errors.New("the guard member is no longer in Kafka's group")
)

// Config configures a [Pool]. Directory and Logger are required.
type Config struct {
	Directory *kafka.Directory
	Logger    *zap.Logger
	// Files is how many descriptors the classic joins in progress may use; 0: they are no limit.
	Files int
	// Owner must not block. Nil: guard members have no mark.
	Owner func(group string) Owner
	// Leaves reports whether a guard member is soon to leave its group to the members that wait. It must not block.
	Leaves func(group string) bool
	// Sessions returns session timeouts that Kafka has granted the members of a group.
	Sessions func(ctx context.Context, group string) []time.Duration
}

// Spec describes the members for which a guard member stands. Its slices must not be changed.
type Spec struct {
	Consumer  bool     // they use the consumer protocol; the members of Kafka's group overrule this, and a session keeps its protocol
	Assignors []string // of classic members, the one in use first; the standard ones are always added
	Topics    []string // a view stands for its topic
	Type      string   // their protocol type; empty: that of consumers
	// Topology is that of members with [StreamsType]. It has passed its checks.
	Topology *topology.Topology
	// Session is the session timeout; 0: DefaultSession. With the consumer protocol Kafka decides, and this only caps the lease.
	Session time.Duration
}

func (s *Spec) session() time.Duration { return cmp.Or(s.Session, DefaultSession) }

// Status is the state of a guard member. It is zero if the pool has none for the group.
type Status struct {
	Held      bool          // Kafka has not reported the end of the session
	Contested bool          // Kafka's group has a reader of its topics; unless it admits visitors, that stays set for the session
	Unfit     bool          // the members are now of another kind, whose newcomers Kafka would refuse; [Pool.Join] mends that
	Leads     bool          // it assigns the partitions of visitors, and a later guard member might not get that role
	Until     time.Time     // the lease: the session cannot expire earlier
	Session   time.Duration // the length of a new lease; it may differ between the guard members of a group
}

// Pool runs the guard members of one daemon. Their heartbeats share one connection to each fast broker. It is safe for concurrent use,
// but Join, Resume and Leave of one group must not overlap.
type Pool struct {
	cfg        Config
	heartbeats *kafka.Connections
	steps      *kafka.Connections // for descriptions and removals, during which members pause
	describer  *describer
	joins      *joinConns

	mu       sync.Mutex
	sessions map[string]*session // nil: the pool is closed
}

// New returns a pool that has dialed nothing yet. The caller closes it.
func New(cfg Config) (*Pool, error) {
	steps := cfg.Directory.NewConnections()
	return &Pool{
		cfg: cfg, heartbeats: cfg.Directory.NewConnections(kgo.ClientID(ClientID)), steps: steps, describer: newDescriber(cfg.Directory, steps),
		joins: newJoinConns(cfg.Directory, min(maxJoins, cmp.Or(cfg.Files, maxJoins))), sessions: make(map[string]*session),
	}, nil
}

// Close stops all heartbeats. The guard members stay in their groups, for the next leader.
func (p *Pool) Close() {
	p.mu.Lock()
	sessions := p.sessions
	p.sessions = nil
	p.mu.Unlock()
	for _, s := range sessions {
		s.stop()
	}
	p.joins.close()
	p.heartbeats.Close()
	p.steps.Close()
}

// Join replaces the given members of Kafka's group, and any earlier guard member, by a new guard member. Without an error that holds
// all partitions, alone or beside visitors. After an error, such as [ErrNotAlone], the members may have been removed, and only [Pool.Leave] makes sure
// that no guard member is left.
func (p *Pool) Join(ctx context.Context, group string, spec Spec, remove []string) error {
	p.stop(group)
	s, g, err := p.prepare(ctx, group, spec, remove)
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(slices.Clone(g.Members), func(m Member) bool { return m.IsGuard() || slices.Contains(remove, m.ID) })
	if slices.ContainsFunc(others, func(m Member) bool { return len(remove) > 0 || !m.Visits(s.own) }) {
		return ErrNotAlone
	}
	if len(others) == 0 && !s.dialect.equal(s.dialect.spokenIn(&g)) { // Kafka would refuse the guard member beside them
		if err := p.removeFrom(ctx, group, &g, g.Members); err != nil {
			return err
		}
		g = Group{}
	}
	s.consumer, s.streams = g.Consumer, s.dialect.topology != nil
	if len(g.Members) == 0 {
		s.consumer = spec.Consumer && s.dialect == dialect{}
	}
	switch {
	case len(others) > 0:
		err = s.joinBesideVisitors(ctx, &g)
	case s.streams:
		err = s.joinStreams(ctx, g.Members)
	case s.consumer:
		err = s.joinConsumer(ctx, g.Members)
	default:
		err = s.joinClassic(ctx, g.Members)
	}
	if errors.Is(err, errNotLeader) && len(remove) == 0 && s.admitsVisitors() {
		err = s.joinAfterLeader(ctx)
	}
	if err == nil && s.Contested || errors.Is(err, errNotLeader) {
		err = ErrNotAlone
	}
	if err != nil {
		s.abandon(ctx)
		return fmt.Errorf("the guard member cannot join: %w", err)
	}
	return p.start(s)
}

// Resume continues the session of the guard member that Kafka's group has, or returns [ErrLost]. A reader stays without partitions.
// A guard member that is up to date, and has no reader beside it, needs one heartbeat for that, and no rebalance.
func (p *Pool) Resume(ctx context.Context, group string, spec Spec) error {
	p.stop(group)
	s, g, err := p.prepare(ctx, group, spec, nil)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(g.Members, Member.IsGuard)
	if i < 0 {
		return ErrLost
	}
	m := g.Members[i]
	s.MemberID, s.Generation = m.ID, m.epoch
	s.consumer, s.assigned = m.consumer, m.assigned
	s.checkedEpoch = m.epoch
	s.converted, s.revoking = g.Consumer && !m.consumer, g.Consumer && m.epoch < g.assignmentEpoch
	if spoken := s.dialect.spokenIn(&g); !spoken.equal(s.dialect) { // it goes on as it is, until it is replaced
		s.dialect, s.assignors = spoken, spoken.protocols(slices.Concat(strings.Fields(g.Protocol), spec.Assignors))
	}
	s.noteOthers(g.others(m.ID))
	if g.Consumer {
		s.hold(m.assigned.in)
	} else {
		s.hold(inAssignment(m.assignment))
	}
	switch {
	case g.Streams:
		s.streams, s.unchecked = true, true
		s.readTimeout(ctx, streamsTimeout)
	case s.consumer:
		s.readTimeout(ctx, consumerTimeout)
	case !g.Consumer:
		_, _ = p.cfg.Directory.RefreshAllowed(ctx, s.visited) // after an error it rejoins
		s.resumeClassic(&g, m)
	}
	err = s.beat(ctx)
	if errors.Is(err, kerr.IllegalGeneration) { // the subscription was far behind, and the next beat rejoins
		err = s.beat(ctx)
	}
	if err != nil {
		return fmt.Errorf("the guard member cannot resume its session: %w", err)
	}
	s.mayBeReloaded = true // no leader has watched for a while
	return p.start(s)
}

func (p *Pool) start(s *session) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sessions == nil {
		return kgo.ErrClientClosed
	}
	p.sessions[s.group] = s
	s.start()
	return nil
}

func (p *Pool) session(group string) *session {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sessions[group]
}

// Status never blocks.
func (p *Pool) Status(group string) Status {
	if s := p.session(group); s != nil {
		return s.published.Load().Status
	}
	return Status{}
}

// Identity is the sender of a member's OffsetCommit.
type Identity struct {
	MemberID   string
	Generation int32 // or the member epoch; it may be outdated for the time of a heartbeat
}

// Identity returns false unless the pool holds the group.
func (p *Pool) Identity(group string) (Identity, bool) {
	if s := p.session(group); s != nil {
		st := s.published.Load()
		return st.Identity, st.Held
	}
	return Identity{}, false
}

// Update makes a guard member follow the topics and assignors of a spec, from its next heartbeat. It never blocks.
func (p *Pool) Update(group string, spec Spec) {
	if s := p.session(group); s != nil {
		s.spec.Store(&spec)
	}
}

// Hurry makes the next heartbeat of a guard member due now. It never blocks.
func (p *Pool) Hurry(group string) {
	if s := p.session(group); s != nil {
		await.Signal(s.wake)
	}
}

// Forget stops the heartbeats of a guard member, which stays in Kafka's group until it is resumed or expires.
func (p *Pool) Forget(group string) {
	p.stop(group)
	p.describer.forget(group)
}

func (p *Pool) stop(group string) {
	p.mu.Lock()
	s := p.sessions[group]
	delete(p.sessions, group)
	p.mu.Unlock()
	if s != nil {
		s.stop()
	}
}

// Leave removes the guard member from Kafka's group, also one of an earlier leader. It may be repeated.
func (p *Pool) Leave(ctx context.Context, group string) error {
	s := p.session(group)
	own, held := p.Identity(group)
	p.stop(group)
	g, err := p.Describe(ctx, group)
	if errors.Is(err, errHiddenTopic) && held {
		return p.removeFrom(ctx, group, &Group{Streams: s.streams}, []Member{{ID: own.MemberID}})
	}
	if err != nil {
		return err
	}
	guards := slices.DeleteFunc(slices.Clone(g.Members), func(m Member) bool { return !m.IsGuard() })
	if g.Streams {
		return p.removeFrom(ctx, group, &g, guards)
	}
	// Kafka replicates the empty group before it responds, so thousands of these would hold up the descriptions.
	return p.removeVia(ctx, p.cfg.Directory.Writer, group, guards)
}
