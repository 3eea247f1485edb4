package guardmember

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

const (
	// heartbeatInterval bounds the time for which a newcomer goes unnoticed.
	heartbeatInterval = time.Second
	// rebalanceMillis is how long Kafka lets a guard member hold off a newcomer: a week, so that only its session counts.
	rebalanceMillis = 7 * 24 * 3600 * 1000
	// pollInterval is the pause between two looks at a join in progress.
	pollInterval = 25 * time.Millisecond
	// topicsMaxAge bounds the time for which a new partition is not held.
	topicsMaxAge = 10 * time.Second
)

type state struct {
	Status
	Identity
	holdings *Holdings // nil: see [Pool.Holdings]
}

// session is one guard member.
type session struct {
	pool      *Pool
	group     string
	spec      atomic.Pointer[Spec]
	published atomic.Pointer[state]
	stop      func()        // waits for the goroutine
	wake      chan struct{} // capacity 1: the next beat is due now

	// Fixed at start:
	dialect  dialect
	consumer bool // it uses the consumer protocol
	streams  bool // it uses the streams protocol

	besideVisitors bool    // it has joined a group that had some
	serverAssignor *string // nil: the broker's default

	// After start only its goroutine uses the fields below.
	state
	timeout  time.Duration
	topics   []topic // by name
	topicsAt time.Time
	own      []string // the names of topics, and those that the daemon's user may not describe
	visitors []string // their member ids
	visited  []string // their topics, sorted

	// Of a classic member:
	assignors  []string // by preference
	outdated   bool     // Kafka may lack an assignor, a topic or a partition
	mustRejoin bool     // the generation is unknown, or its own rebalance is incomplete
	previous   int32    // the generation before its last join

	mayBeReloaded bool // a coordinator may have loaded the group since that join
	rebalancing   bool // by the last heartbeat
	converted     bool // a newcomer has made the group a consumer group
	mayFollow     bool // Kafka has made it classic again, and may have chosen another leader

	served []topic              // the visitors' topics, as they were last assigned
	given  map[partition]string // to whom, by member id

	// In a consumer group:
	assigned assigned // when the group was last checked for newcomers
	revoking bool     // Kafka waits for it to release partitions
	releases bool     // its next request does so; see [session.readGroup]

	// Of a member with the consumer protocol or the streams protocol:
	checkedEpoch int32 // when the group was last checked for newcomers
	unchecked    bool  // its tasks have changed since then, or are about to
}

// topic is a subscribed topic. A missing one has no partitions.
type topic struct {
	name       string
	id         [16]byte
	partitions int32
}

func numbersBelow(n int32) []int32 {
	numbers := make([]int32, n)
	for i := range numbers {
		numbers[i] = int32(i)
	}
	return numbers
}

// prepare returns a session without a member, and Kafka's group. The spec is widened by the topics and the assignor of the guard
// member there, and of the members that are to be removed: the daemon's group may have no members yet.
func (p *Pool) prepare(ctx context.Context, group string, spec Spec, remove []string) (*session, Group, error) {
	s := &session{pool: p, group: group, wake: make(chan struct{}, 1), timeout: spec.session(), dialect: p.dialectOf(&spec)}
	s.spec.Store(new(spec))
	lookedUp := make(chan error, 1)
	go func() { lookedUp <- s.followSpec(ctx) }() // Kafka's group seldom has further topics
	g, err := p.describe(ctx, group, expected(spec.Consumer, s.dialect.topology != nil))
	if err = cmp.Or(err, <-lookedUp); err != nil {
		return nil, g, err
	}
	if !s.dialect.equal(s.dialect.spokenIn(&g)) { // the application has been replaced by one of another kind
		return s, g, nil
	}
	shared := false
	for _, m := range g.Members {
		if m.IsGuard() || slices.Contains(remove, m.ID) {
			spec.Topics = sortedSet(spec.Topics, m.Topics)
		} else {
			shared = true
		}
	}
	if !g.Consumer && g.Protocol != "" && !shared {
		spec.Assignors = append([]string{g.Protocol}, spec.Assignors...)
	}
	s.spec.Store(&spec)
	return s, g, s.followSpec(ctx)
}

func (s *session) start() {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	s.stop = func() {
		cancel()
		<-done
	}
	s.Held = true
	s.publish()
	go func() {
		defer close(done)
		s.run(ctx)
	}()
}

func (s *session) publish() {
	s.Leads = !s.consumer && !s.converted && len(s.visitors) > 0
	s.published.Store(new(s.state))
}

// renew extends the lease by a heartbeat that Kafka has accepted.
func (s *session) renew(sent time.Time) { s.Until, s.Session = sent.Add(s.timeout), s.timeout }

func (s *session) run(ctx context.Context) {
	for s.Held && s.awaitBeat(ctx) {
		lookupErr := s.followSpec(ctx) // the session matters more than a new partition
		err := cmp.Or(s.beat(ctx), lookupErr)
		if errors.Is(err, ErrLost) {
			s.Held, s.Until = false, time.Time{}
		}
		s.publish()
		if err != nil {
			s.pool.cfg.Logger.Debug("a heartbeat of the guard member failed", zap.String("group", s.group), zap.Error(err))
		}
	}
}

// awaitBeat returns false once ctx has ended.
func (s *session) awaitBeat(ctx context.Context) bool {
	due := time.NewTimer(heartbeatInterval)
	defer due.Stop()
	select {
	case <-due.C:
	case <-s.wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// beat renews the lease, and looks for a newcomer.
func (s *session) beat(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	switch {
	case s.streams:
		err = s.beatStreams(ctx)
	case s.consumer:
		err = s.beatConsumer(ctx)
	default:
		err = s.beatClassic(ctx)
	}
	switch {
	case errors.Is(err, errNotLeader):
		s.abandon(ctx)
		return ErrLost
	case errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.GroupIDNotFound):
		return ErrLost
	case err != nil && !errors.Is(err, context.Canceled):
		s.pool.describer.forget(s.group)
	}
	return err
}

// abandon tries to leave, even if ctx has ended: other members would wait for the session to expire.
func (s *session) abandon(ctx context.Context) {
	if s.MemberID == "" {
		return
	}
	ctx, cancel := s.bounded(context.WithoutCancel(ctx))
	defer cancel()
	if err := s.pool.removeFrom(ctx, s.group, &Group{Streams: s.streams}, []Member{{ID: s.MemberID}}); err != nil {
		s.pool.cfg.Logger.Warn("the guard member cannot leave", zap.String("group", s.group), zap.Error(err))
	}
}

// bounded gives a context the time of one request.
func (s *session) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	return s.pool.cfg.Directory.WithPatience(ctx, kafka.RequestTimeout, 1)
}

// Request implements [kmsg.Requestor] for heartbeats.
func (s *session) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	addr, err := s.pool.describer.coordinator(ctx, s.group)
	if err != nil {
		return nil, err
	}
	return s.pool.heartbeats.To(addr).Request(ctx, req)
}

func (s *session) topicNames() []string {
	names := make([]string, len(s.topics))
	for i, t := range s.topics {
		names[i] = t.name
	}
	return names
}

// followSpec brings topics and assignors up to date. It drops no topic while a reader waits, which would get it.
func (s *session) followSpec(ctx context.Context) error {
	if s.Contested && !s.admitsVisitors() {
		return nil
	}
	spec, d := s.spec.Load(), s.pool.cfg.Directory
	unfit := !s.dialect.equal(s.pool.dialectOf(spec))
	s.Unfit = unfit && !s.Contested
	if unfit {
		return nil
	}
	if assignors := s.dialect.protocols(spec.Assignors); !s.Contested && !slices.Equal(assignors, s.assignors) {
		s.assignors, s.outdated = assignors, true
	}
	names := d.RealTopics(spec.Topics)
	if s.Contested {
		names = sortedSet(names, s.own)
	}
	s.own = names
	cached := s.cachedTopics(slices.DeleteFunc(slices.Clone(names), d.Denied))
	if slices.Equal(cached, s.topics) && time.Since(s.topicsAt) < topicsMaxAge {
		return nil
	}
	return s.lookUpTopics(ctx, names)
}

// lookUpTopics sets the guard member's topics. As the leader of a classic group it also follows those of the visitors.
func (s *session) lookUpTopics(ctx context.Context, names []string) error {
	ctx, cancel := s.bounded(ctx)
	defer cancel()
	var served []string
	if !s.converted {
		for _, t := range s.served {
			served = append(served, t.name)
		}
	}
	allowed, err := s.pool.cfg.Directory.RefreshAllowed(ctx, sortedSet(names, served)) // with any other topic Kafka would deny the heartbeats
	if err != nil {
		return fmt.Errorf("cannot look up the group's topics: %w", err)
	}
	topics := s.cachedTopics(slices.DeleteFunc(allowed, func(name string) bool { return !slices.Contains(names, name) }))
	s.outdated = s.outdated || !slices.Equal(topics, s.topics) || served != nil && !slices.Equal(s.cachedTopics(served), s.served)
	s.topics, s.topicsAt = topics, time.Now()
	return nil
}

func (s *session) cachedTopics(names []string) []topic {
	topics := make([]topic, len(names))
	for i, name := range names {
		id, partitions, _ := s.pool.cfg.Directory.LookupName(name)
		topics[i] = topic{name, id, partitions}
	}
	return topics
}
