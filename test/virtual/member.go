package virtual

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Library is a client library.
type Library int

// The first two are imitated request by request, with the classic protocol and their default settings; see consumer.go.
const (
	// JavaClient fetches when its buffer is empty, and commits automatically only between polls.
	JavaClient Library = iota
	// LibrdkafkaClient fetches until its queue has 100,000 records, and commits automatically on a timer.
	LibrdkafkaClient
	// FranzClient is franz-go itself. It commits after each poll.
	FranzClient
)

// An App describes a consumer application. Those of [Java], [Librdkafka], [Franz] and [Sink] can be changed before [Trial.Add].
// All commit what they have handled before they give up a partition.
type App struct {
	Library     Library
	Cooperative bool // cooperative-sticky in place of range
	PollRecords int  // max.poll.records
	// Cost is the handler's time for a record, and PollCost a further time for each poll with records, as of a bulk insert.
	Cost     func(*Record) time.Duration
	PollCost time.Duration
	// CommitEvery is the interval of automatic commits. CommitAfter instead commits a partition after so many of its records. Without
	// either, the application commits after each poll.
	CommitEvery time.Duration
	CommitAfter int
	// HangsAt is a key that stops the handling of its partition or lane alone, as in an application with a worker for each.
	HangsAt string
	// Options are for FranzClient.
	Options []kgo.Opt
}

func fixed(cost time.Duration) func(*Record) time.Duration {
	return func(*Record) time.Duration { return cost }
}

// Java has the defaults of Kafka's own consumer: eager, polls of 500 records, and a commit every 5 s.
func Java(cost time.Duration) App {
	return App{Library: JavaClient, PollRecords: 500, Cost: fixed(cost), CommitEvery: 5 * time.Second}
}

// Librdkafka has the defaults of that library: eager, single records from a prefetch queue, and a commit every 5 s.
func Librdkafka(cost time.Duration) App {
	return App{Library: LibrdkafkaClient, PollRecords: 1, Cost: fixed(cost), CommitEvery: 5 * time.Second}
}

// Franz is cooperative, and commits after each poll of 100 records.
func Franz(cost time.Duration) App {
	return App{Library: FranzClient, Cooperative: true, PollRecords: 100, Cost: fixed(cost)}
}

// Sink writes a file, and commits, after so many records of a partition.
func Sink(cost time.Duration, records int) App {
	return App{Library: LibrdkafkaClient, PollRecords: 1, Cost: fixed(cost), CommitAfter: records}
}

// A Member is a running instance of an [App].
type Member struct {
	App
	Index int
	Began time.Duration

	trial       *Trial
	life        context.Context // ends when the member is killed
	kill        context.CancelFunc
	leaving     context.Context // ends when it is to stop after its current poll
	leave       context.CancelFunc
	assignments atomic.Int32
	hung        []int32 // see App.HangsAt
}

// Add starts n members at once.
func (t *Trial) Add(n int, app App) []*Member {
	for range n {
		m := &Member{App: app, Index: len(t.members), Began: t.bench.Now(), trial: t}
		m.life, m.kill = context.WithCancel(t.life)
		m.leaving, m.leave = context.WithCancel(m.life)
		t.members = append(t.members, m)
		run := m.imitate
		if app.Library == FranzClient {
			run = m.runFranz
		}
		t.running.Go(func() {
			defer m.kill()
			m.fail(run())
		})
	}
	return t.members[len(t.members)-n:]
}

// Stop makes the member finish its poll, commit and leave the group. It does not wait for that.
func (m *Member) Stop() { m.leave() }

// Kill ends the member at once. Only franz-go still leaves the group.
func (m *Member) Kill() { m.kill() }

// Assignments returns how many assignments the member has received, empty ones included.
func (m *Member) Assignments() int { return int(m.assignments.Load()) }

func (m *Member) clientID() string { return fmt.Sprint(m.trial.Name, "-m", m.Index) }

// fail reports an error, unless the member has been killed.
func (m *Member) fail(err error) {
	if err != nil && m.life.Err() == nil {
		m.trial.fail(fmt.Errorf("member %d: %w", m.Index, err))
		m.kill()
	}
}

// sleep reports whether the member is still alive after d.
func (m *Member) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-m.life.Done():
	}
	return m.life.Err() == nil
}

// handle passes the records of a poll to the handler, and calls done after each.
func (m *Member) handle(poll []*kgo.Record, done func(*kgo.Record)) {
	if len(poll) == 0 || m.PollCost > 0 && !m.sleep(m.PollCost) {
		return
	}
	for _, r := range poll {
		c := Call{Record: m.trial.record(r), Member: m.Index, Number: r.Partition, Poll: len(poll), Begin: m.trial.bench.Now()}
		if c.Key == m.HangsAt {
			m.hung = append(m.hung, r.Partition)
		}
		if slices.Contains(m.hung, r.Partition) {
			continue
		}
		if !m.sleep(m.Cost(c.Record)) {
			return
		}
		c.End = m.trial.bench.Now()
		m.trial.note(c)
		done(r)
	}
}

func (m *Member) runFranz() error {
	balancer := kgo.RangeBalancer()
	if m.Cooperative {
		balancer = kgo.CooperativeStickyBalancer()
	}
	commit := func(_ context.Context, client *kgo.Client, _ map[string][]int32) {
		_ = client.CommitUncommittedOffsets(m.life) // a rebalance may refuse it; the ledger shows what then repeats
	}
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(bootstrap), kgo.Dialer(m.trial.bench.network.DialContext), kgo.ClientID(m.clientID()),
		kgo.ConsumerGroup(m.trial.Name), kgo.ConsumeTopics(m.trial.Name), kgo.Balancers(balancer),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.OnPartitionsRevoked(commit),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { m.assignments.Add(1) }),
	}, m.Options...)...)
	if err != nil {
		return err
	}
	defer client.CloseAllowingRebalance()
	for m.leaving.Err() == nil {
		poll := client.PollRecords(m.leaving, m.PollRecords)
		if err := poll.Err(); err != nil && !errors.Is(err, context.Canceled) {
			return err
		}
		m.handle(poll.Records(), func(*kgo.Record) {})
		commit(m.life, client, nil)
		client.AllowRebalance()
	}
	return nil
}
