package habits

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	heartbeat = time.Second
	maxPoll   = 50 // records
)

func (m *instance) newClient(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(m.bootstrap), testbed.Login(m.user)}, options...)...)
}

// A handler gets the records of each poll, which may be none. No revocation runs meanwhile. An error closes the consumer.
type handler func(*kgo.Client, []*kgo.Record) error

// consume runs a member of franz-go that commits nothing by itself.
func (m *instance) consume(handle handler, options ...kgo.Opt) error {
	client, err := m.newClient(append([]kgo.Opt{
		kgo.ConsumerGroup(m.name), kgo.ConsumeTopics(m.Topic), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.HeartbeatInterval(heartbeat), kgo.FetchMaxWait(heartbeat),
	}, options...)...)
	if err != nil {
		return err
	}
	defer client.CloseAllowingRebalance()
	logged := map[string]bool{}
	for m.ctx.Err() == nil {
		ctx, cancel := context.WithTimeout(m.ctx, heartbeat)
		fetches := client.PollRecords(ctx, maxPoll)
		if err := fetches.Err(); err != nil && ctx.Err() == nil && !logged[err.Error()] {
			logged[err.Error()] = true
			m.T.Logf("instance %d of %s: %v", m.id, m.name, err)
		}
		cancel()
		if err := handle(client, fetches.Records()); err != nil {
			return err
		}
		client.AllowRebalance()
	}
	return nil
}

// commit commits the offsets after records. A refusal is no crash: its repeats are judged.
func (m *instance) commit(client *kgo.Client, records ...*kgo.Record) {
	m.commitWith(m.T.Context(), client, records)
}

func (m *instance) commitWith(ctx context.Context, client *kgo.Client, records []*kgo.Record) {
	if len(records) == 0 {
		return
	}
	if err := client.CommitRecords(ctx, records...); err != nil {
		m.T.Logf("instance %d of %s: commit: %v", m.id, m.name, err)
	}
}

// position returns a record whose commit stores the given offset.
func (m *instance) position(number int32, offset int64) *kgo.Record {
	return &kgo.Record{Topic: m.Topic, Partition: number, Offset: offset - 1, LeaderEpoch: -1}
}

func (m *instance) processAndCommit(client *kgo.Client, records []*kgo.Record) error {
	m.process(records...)
	m.commit(client, records...)
	return nil
}

// slowly makes a handler a little faster than the feed, so that a backlog lasts.
func (m *instance) slowly(handle handler) handler {
	return func(client *kgo.Client, records []*kgo.Record) error {
		lab.Pause(m.ctx, time.Duration(len(records))*15*time.Millisecond)
		return handle(client, records)
	}
}

// startAt chooses the first offset of each assigned number. committed is negative if there is none.
func (m *instance) startAt(choose func(number int32, committed int64) int64) kgo.Opt {
	return kgo.AdjustFetchOffsetsFn(func(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
		for number, offset := range offsets[m.Topic] {
			offsets[m.Topic][number] = kgo.NewOffset().At(choose(number, offset.EpochOffset().Offset))
		}
		return offsets, nil
	})
}

func (m *instance) onRevoked(revoke func(client *kgo.Client, numbers []int32)) kgo.Opt {
	return kgo.OnPartitionsRevoked(func(_ context.Context, client *kgo.Client, revoked map[string][]int32) {
		if len(revoked[m.Topic]) > 0 {
			revoke(client, revoked[m.Topic])
		}
	})
}

func without(records []*kgo.Record, numbers []int32) []*kgo.Record {
	return slices.DeleteFunc(records, func(r *kgo.Record) bool { return slices.Contains(numbers, r.Partition) })
}

// franz commits after each poll.
func franz(options ...kgo.Opt) application {
	return func(m *instance) error { return m.consume(m.processAndCommit, options...) }
}

func slowHandler(m *instance) error { return m.consume(m.slowly(m.processAndCommit)) }

// hang blocks the first instance for the rest of an outage.
func (m *instance) hang() {
	for m.id == 0 && m.inOutage() && m.ctx.Err() == nil {
		m.blocked.Store(true)
		lab.Pause(m.ctx, tick)
	}
}

func hangsInRevocation(options ...kgo.Opt) application {
	return func(m *instance) error {
		return m.consume(m.processAndCommit, append(slices.Clip(options), m.onRevoked(func(*kgo.Client, []int32) { m.hang() }))...)
	}
}

func hangsInPoll(m *instance) error {
	return m.consume(func(client *kgo.Client, records []*kgo.Record) error {
		m.hang()
		if m.ctx.Err() != nil {
			return m.ctx.Err()
		}
		return m.processAndCommit(client, records)
	}, kgo.RebalanceTimeout(5**patience))
}

// behindNAT opens each connection from another loopback address.
func behindNAT(m *instance) error {
	var connections atomic.Int32
	return m.consume(m.processAndCommit, kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, byte(1+m.id), byte(1+connections.Add(1)%250))}}
		return dialer.DialContext(ctx, network, address)
	}))
}

// failsOnce reports whether this is the group's first attempt at one of every n records.
func (m *instance) failsOnce(r *kgo.Record, n int64) bool {
	if r.Offset%n != n-1 {
		return false
	}
	_, tried := m.store.LoadOrStore(idOf(r), true)
	return !tried
}

func seeksBackAtFailure(m *instance) error {
	return m.consume(func(client *kgo.Client, records []*kgo.Record) error {
		failed := map[int32]kgo.EpochOffset{}
		var done []*kgo.Record
		for _, r := range records {
			switch _, skipped := failed[r.Partition]; {
			case skipped:
			case m.failsOnce(r, 97):
				failed[r.Partition] = kgo.EpochOffset{Epoch: -1, Offset: r.Offset}
			default:
				done = append(done, r)
			}
		}
		if len(failed) > 0 {
			defer client.SetOffsets(map[string]map[int32]kgo.EpochOffset{m.Topic: failed})
		}
		return m.processAndCommit(client, done)
	})
}

func restartsAtFailure(m *instance) error {
	failure := errors.New("the handler has failed")
	for {
		err := m.consume(func(client *kgo.Client, records []*kgo.Record) error {
			if i := slices.IndexFunc(records, func(r *kgo.Record) bool { return m.failsOnce(r, 331) }); i >= 0 {
				return errors.Join(failure, m.processAndCommit(client, records[:i]))
			}
			return m.processAndCommit(client, records)
		})
		if !errors.Is(err, failure) {
			return err
		}
	}
}

// loadsStateFirst fetches a partition only some seconds after its assignment.
func loadsStateFirst(m *instance) error {
	return m.consume(m.processAndCommit, kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
		if len(assigned) > 0 {
			lab.Pause(m.ctx, 8*time.Second)
		}
	}))
}

// requeuesItself puts every 20th record back into the topic, with the consumer's own client.
func requeuesItself(m *instance) error {
	return m.consume(func(client *kgo.Client, records []*kgo.Record) error {
		for _, r := range records {
			if r.Offset%20 == 0 && string(r.Value) != "again" {
				if err := client.ProduceSync(m.T.Context(), &kgo.Record{Topic: m.Topic, Key: r.Key, Value: []byte("again")}).FirstErr(); err != nil {
					return fmt.Errorf("requeue: %w", err)
				}
			}
		}
		return m.processAndCommit(client, records)
	})
}
