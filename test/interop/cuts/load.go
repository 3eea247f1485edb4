package cuts

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	keyCount     = 24 // each partition of the view has some
	feedEvery    = 300 * time.Millisecond
	observeEvery = 100 * time.Millisecond
)

// load is what the feeder has written.
type load struct {
	victim atomic.Pointer[daemon] // the observer avoids it; nil: there is none

	mu     sync.Mutex
	rounds []round
	keys   map[int32][]*string      // by partition and offset
	places map[string]oracle.Record // by key#round
	away   []oracle.Span            // the cuts, on the monotonic clock
}

// A round is one record for each key.
type round struct {
	written time.Time         // when Kafka had acknowledged all
	ends    [partitions]int64 // the log ends after it
}

func (r *rig) startLoad(ctx context.Context) (err error) {
	r.keys, r.places = map[int32][]*string{}, map[string]oracle.Record{}
	if r.aborter, err = r.newAborter(ctx); err != nil {
		return err
	}
	for _, spec := range r.Clients {
		c := &client{clientSpec: spec, acked: map[int32]int64{}}
		r.clients = append(r.clients, c)
		for i := range c.Members {
			if err := r.startMember(c, i); err != nil {
				return err
			}
		}
	}
	r.spawn("the feeder", func() error { return r.feed(ctx) })
	r.spawn("the observer", func() error { return r.observe(ctx) })
	r.spawn("the aborting producer", func() error { return r.aborter.run(ctx) })
	return r.awaitClients(ctx, 0, 2*patience) // JVMs start meanwhile.
}

func (r *rig) feed(ctx context.Context) error {
	for n := 0; ctx.Err() == nil; n++ {
		var records []*kgo.Record
		for k := range keyCount {
			records = append(records, &kgo.Record{Topic: topic, Key: []byte(fmt.Sprint("key-", k)), Value: []byte(strconv.Itoa(n))})
		}
		if err := r.direct.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		if err := r.addRound(records); err != nil {
			return err
		}
		lab.Pause(ctx, feedEvery)
	}
	return nil
}

func (l *load) addRound(records []*kgo.Record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := round{written: time.Now()}
	for _, record := range records {
		key, p := string(record.Key), record.Partition
		if want := int64(len(l.keys[p])); record.Offset != want {
			return fmt.Errorf("a record was written at offset %d of partition %d, and %d was next", record.Offset, p, want)
		}
		l.keys[p] = append(l.keys[p], &key)
		l.places[key+"#"+string(record.Value)] = oracle.Record{Partition: p, Offset: record.Offset, Key: &key}
		next.ends[p] = record.Offset + 1
	}
	l.rounds = append(l.rounds, next)
	return nil
}

// written returns the rounds so far.
func (l *load) written() []round {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clip(l.rounds)
}

func (l *load) nextRound() int { return len(l.written()) }

// behind returns the clients that have not committed a round yet.
func (r *rig) behind(round int) (clients []*client) {
	for _, c := range r.clients {
		c.mu.Lock()
		if len(c.passed) <= round {
			clients = append(clients, c)
		}
		c.mu.Unlock()
	}
	return clients
}

// awaitClients waits until all groups have committed a round.
func (r *rig) awaitClients(ctx context.Context, round int, limit time.Duration) error {
	return await(ctx, limit, func(context.Context) error {
		var groups []string
		for _, c := range r.behind(round) {
			groups = append(groups, c.group())
		}
		if len(groups) > 0 {
			return fmt.Errorf("round %d is not committed by %s", round, strings.Join(groups, ", "))
		}
		return nil
	})
}

// observe reads the committed offsets of all groups through the daemons in turn. An offset must be at least what was acknowledged
// before the question.
func (r *rig) observe(ctx context.Context) error {
	for turn := 0; ctx.Err() == nil; turn++ {
		d := r.daemons[turn%hosts]
		if d == r.victim.Load() {
			continue
		}
		floors := make([]map[int32]int64, len(r.clients))
		for i, c := range r.clients {
			c.mu.Lock()
			floors[i] = maps.Clone(c.acked)
			c.mu.Unlock()
		}
		offsets := r.fetchOffsets(ctx, d)
		for i, c := range r.clients {
			if committed, ok := offsets[c.group()]; ok {
				if err := c.see(committed, floors[i], r.written(), time.Now()); err != nil {
					return fmt.Errorf("%s, through daemon %d: %w", c.group(), d.id, err)
				}
			}
		}
		if committed, ok := offsets[aborterGroup]; ok {
			if err := r.aborter.see(committed); err != nil {
				return err
			}
		}
		lab.Pause(ctx, observeEvery)
	}
	return nil
}

// fetchOffsets returns the committed offsets by group and partition, -1 for none. Groups with an error are left out.
func (r *rig) fetchOffsets(ctx context.Context, d *daemon) map[string]map[int32]int64 {
	req := kmsg.NewPtrOffsetFetchRequest()
	add := func(group string) {
		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group = group
		req.Groups = append(req.Groups, g)
	}
	add(aborterGroup)
	for _, c := range r.clients {
		add(c.group())
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	resp, err := req.RequestWith(ctx, d.client.SeedBrokers()[0])
	if err != nil {
		return nil
	}
	groups := map[string]map[int32]int64{}
	for _, g := range resp.Groups {
		offsets, failed := map[int32]int64{}, g.ErrorCode != 0
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				offsets[p.Partition], failed = p.Offset, failed || p.ErrorCode != 0
			}
		}
		if !failed {
			groups[g.Group] = offsets
		}
	}
	return groups
}

// see takes in the group's committed offsets, which must not be below floor.
func (c *client) see(committed, floor map[int32]int64, rounds []round, now time.Time) error {
	for p, least := range floor {
		if committed[p] < least {
			return fmt.Errorf("an acknowledged commit is lost: partition %d has offset %d after %d", p, committed[p], least)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Kind == ranged || c.Kind == transactional { // Their drivers print no commits, and their offsets never go back.
		maps.Copy(c.acked, committed)
	}
	_, size := c.input()
	for _, next := range rounds[len(c.passed):] {
		for p := range size {
			if committed[p] < next.ends[p%partitions] {
				return nil
			}
		}
		c.passed = append(c.passed, now)
	}
	return nil
}
