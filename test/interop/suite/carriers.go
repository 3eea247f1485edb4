package suite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The run of the flights by carrier: few keys, and very uneven ones.
const (
	carriersTopic     = "carriers"
	carriersTotal     = 16 // different keys
	carriersProcesses = 6
	carriersWorkers   = 4 // of each process
	// carriersCost is how long the handler sleeps for a record. The busiest carrier has 58,665 flights and the busiest partition
	// 117,647, so that they take a minute and a half, and three.
	carriersCost = 1300 * time.Microsecond
	// carriersSession is how long it takes until what a killed process had goes to others.
	carriersSession = 4 * time.Second
	// carriersSpeedUp is how much faster key ranges have to be than a plain consumer for each partition: the busiest carrier
	// bounds it at 2, and the process that has it is killed, which costs it a session timeout.
	carriersSpeedUp = 1.7
	carriersTimeout = 15 * time.Minute
)

// carriersRun is the run of the flights by carrier.
type carriersRun struct {
	report  io.Writer
	daemon  *Daemon
	admin   *admin
	dir     string
	keys    map[int32][]*string // by partition and offset
	ends    map[int32]int64
	busiest []string // carriers, by their number of flights
	skew    int64
}

// RunCarriers produces all flights through the daemon to a topic of six partitions, keyed by carrier. Six plain consumers
// read it, and then 24 workers in six processes that share its partitions by key ranges, two of which are killed. It writes
// what it sees to report. The error says what fell short: every record is handled, those of each carrier in order, whois
// knows every carrier, and the workers are faster than the plain consumers, by about as much as coordinatord estimate predicts.
func RunCarriers(ctx context.Context, bin, dir string, worker *Client, report io.Writer) (err error) {
	flights, err := Flights(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, carriersTimeout)
	defer cancel()
	cluster, err := realkafka.Start(ctx, realkafka.Options{Heap: "768m"})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	r := &carriersRun{report: report, dir: dir, keys: map[int32][]*string{}, ends: map[int32]int64{}, skew: clockSkew()}
	if r.daemon, err = StartDaemon(ctx, bin, filepath.Join(dir, "carriers"), cluster,
		append(slices.Clone(RangeFlags), fmt.Sprintf("--group.min.session.timeout.ms=%d", carriersSession.Milliseconds()))...); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.daemon.Close()) }()
	if r.admin, err = newAdmin(r.daemon); err != nil {
		return err
	}
	defer r.admin.close()
	if err := r.admin.create(ctx, Partitions, nil, carriersTopic); err != nil {
		return err
	}
	if err := r.produce(ctx, flights); err != nil {
		return err
	}
	predicted, err := r.predict(ctx, bin, cluster.Bootstrap())
	if err != nil {
		return err
	}
	plain, err := r.consume(ctx, worker, "plain", []string{"--plain"}, nil)
	if err != nil {
		return err
	}
	ranges, err := r.consume(ctx, worker, "ranges", []string{"--workers", fmt.Sprint(carriersWorkers)}, r.disturb)
	if err != nil {
		return err
	}
	speedUp := ranges.speedUp(plain)
	r.say("key ranges are %.2f times as fast at an equal cost of a record, and %.2f times by the clock: %.1f s, and %.1f s with %d plain consumers",
		speedUp, plain.elapsed.Seconds()/ranges.elapsed.Seconds(), ranges.elapsed.Seconds(), plain.elapsed.Seconds(), carriersProcesses)
	if speedUp < carriersSpeedUp {
		return fmt.Errorf("key ranges are %.2f times as fast as plain consumers, less than %.1f", speedUp, carriersSpeedUp)
	}
	// The estimate is for a run without kills.
	return r.checkPrediction(predicted, ranges.withoutPause().speedUp(plain), ranges.pause)
}

func (r *carriersRun) say(format string, args ...any) {
	fmt.Fprintf(r.report, time.Now().Format(time.TimeOnly)+" "+format+"\n", args...)
}

// produce produces all flights, to the partitions to which the default partitioner of the Java client sends them too.
func (r *carriersRun) produce(ctx context.Context, flights []Flight) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(r.daemon.Bootstrap()), kgo.DefaultProduceTopic(carriersTopic), kgo.UnknownTopicRetries(-1))
	if err != nil {
		return err
	}
	defer client.Close()
	var (
		mu     sync.Mutex
		failed error
		at     = map[int32]map[int64]*string{}
		count  = map[string]int{}
	)
	for _, f := range flights {
		key := string(f.Carrier)
		client.Produce(ctx, &kgo.Record{Key: f.Carrier, Value: f.Value}, func(rec *kgo.Record, err error) {
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed = cmp.Or(failed, fmt.Errorf("produce: %w", err))
				return
			}
			if at[rec.Partition] == nil {
				at[rec.Partition] = map[int64]*string{}
			}
			at[rec.Partition][rec.Offset] = &key
			count[key]++
		})
	}
	if err := errors.Join(client.Flush(ctx), failed); err != nil {
		return err
	}
	for p, keys := range at {
		r.ends[p] = int64(len(keys))
		for o := range r.ends[p] {
			k := keys[o]
			if k == nil {
				return fmt.Errorf("partition %d has %d records, and none at offset %d", p, len(keys), o)
			}
			r.keys[p] = append(r.keys[p], k)
		}
	}
	if len(count) != carriersTotal {
		return fmt.Errorf("the flights have %d carriers, not %d", len(count), carriersTotal)
	}
	r.busiest = slices.SortedFunc(maps.Keys(count), func(a, b string) int { return cmp.Compare(count[b], count[a]) })
	r.say("%d flights of %d carriers are produced, %d of them of %s: %v", len(flights), len(count), count[r.busiest[0]], r.busiest[0], r.ends)
	return nil
}

// consume lets a group of processes handle all flights, and returns how long that took.
// Meanwhile disturb does something to them.
func (r *carriersRun) consume(
	ctx context.Context, worker *Client, name string, args []string, disturb func(context.Context, *crowd) error,
) (timing, error) {
	s, err := newCrowd(Range, name, filepath.Join(r.dir, name))
	if err != nil {
		return timing{}, err
	}
	client := *worker
	client.handler, client.args = carriersCost, append(slices.Clone(args), "--session", carriersSession.String())
	s.topic, s.target, s.admin, s.clients[name] = carriersTopic, r.daemon, r.admin, &client
	defer s.killAll()
	for i := range carriersProcesses {
		if err := s.join(name, fmt.Sprintf("%s-%d", name, i+1)); err != nil {
			return timing{}, err
		}
	}
	if disturb != nil {
		if err := disturb(ctx, s); err != nil {
			return timing{}, err
		}
	}
	err = retry(ctx, func(ctx context.Context) error {
		return errors.Join(s.alive(), r.admin.atEnd(ctx, s.group, carriersTopic, r.ends))
	})
	if err != nil {
		return timing{}, err
	}
	if disturb != nil {
		if err := r.whois(ctx, s.group, r.ends); err != nil {
			return timing{}, err
		}
	}
	if err := s.stop(ctx, slices.Sorted(maps.Keys(s.members))...); err != nil {
		return timing{}, err
	}
	e := oracle.Evidence{Unit: time.Nanosecond, Keys: r.keys, HandlerCalls: s.journal.handlerCalls(s.killed, s.skew), Killed: s.killed}
	j := e.Judge()
	took := timingOf(e.HandlerCalls, r.busiest[0])
	r.say("%s: %d of %d records handled in %.1f s, %d out of order; handled again: %s", name, j.Processed, FlightsTotal, took.elapsed.Seconds(), j.Count(oracle.Gap), j.Causes())
	r.say("%s: the last to be done were %s; a record cost %v", name, lastKeys(e.HandlerCalls, 4), took.cost)
	if err := j.Err(); err != nil {
		return timing{}, fmt.Errorf("%s: %w", name, err)
	}
	if j.Processed != FlightsTotal {
		return timing{}, fmt.Errorf("%s: %d records were handled, there are %d", name, j.Processed, FlightsTotal)
	}
	return took, nil
}

// disturb kills the process that has the busiest carrier, and later that of another busy one, and starts another process in
// the place of each. Before each it asks who has each of the carriers.
func (r *carriersRun) disturb(ctx context.Context, s *crowd) error {
	for i, part := range []int{4, 2} { // at a quarter and at a half
		if err := r.handled(ctx, s, FlightsTotal/part); err != nil {
			return err
		}
		if err := r.whois(ctx, s.group, nil); err != nil {
			return err
		}
		victim, at, err := r.holder(ctx, s, r.busiest[0])
		if err != nil {
			return err
		}
		carrier := r.busiest[0]
		for n, first := 1, victim; i > 0 && victim == first; n++ { // It would cost the busiest a session timeout twice.
			if n == len(r.busiest) {
				return fmt.Errorf("%s has all carriers", first)
			}
			carrier = r.busiest[n]
			if victim, at, err = r.holder(ctx, s, carrier); err != nil {
				return err
			}
		}
		s.slay(victim)
		r.say("%s was killed, which had %s up to offset %d", victim, carrier, at)
		if err := s.join("ranges", fmt.Sprintf("ranges-%d", carriersProcesses+1+i)); err != nil {
			return err
		}
	}
	return nil
}

// holder is the process that has a carrier, and up to where that is committed.
func (r *carriersRun) holder(ctx context.Context, s *crowd, carrier string) (name string, at int64, err error) {
	err = retry(ctx, func(ctx context.Context) error {
		var k whoisKey
		if err := r.ask(ctx, s.group, carrier, &k); err != nil {
			return err
		}
		name, at = k.Range.Worker[:max(0, strings.LastIndex(k.Range.Worker, "-"))], k.Frontier
		if s.members[name] == nil { // One that was killed may be a member up to the end of its session.
			return fmt.Errorf("whois says that %q has %s, which is no worker of ours", k.Range.Worker, carrier)
		}
		return nil
	})
	return name, at, err
}

// handled waits until so many records were handled.
func (r *carriersRun) handled(ctx context.Context, s *crowd, n int) error {
	mark, have := 0, 0
	return retry(ctx, func(context.Context) error {
		entries, _ := s.journal.since(mark)
		mark += len(entries)
		for _, e := range entries {
			if e.line.Event == "end" {
				have++
			}
		}
		if have < n {
			return errors.Join(s.alive(), fmt.Errorf("%d records were handled of %d", have, n))
		}
		return nil
	})
}

// whoisKey is what is looked at of the answer of whois.
type whoisKey struct {
	Partition int32 `json:"partition"`
	Range     struct {
		Worker string `json:"worker"`
		State  string `json:"state"`
		Reason string `json:"reason"`
	} `json:"range"`
	Frontier int64 `json:"frontier"`
}

func (r *carriersRun) ask(ctx context.Context, group, carrier string, k *whoisKey) error {
	return r.daemon.Ask(ctx, k, "whois", "--group", group, "--topic", carriersTopic, "--key", carrier)
}

// whois asks for each carrier who has it, until somebody has all of them: ranges may be on the way. With ends all of it must
// be done.
func (r *carriersRun) whois(ctx context.Context, group string, ends map[int32]int64) error {
	partitions := map[string]int32{}
	for p, keys := range r.keys {
		for _, k := range keys {
			partitions[*k] = p
		}
	}
	begin, owners := time.Now(), map[string]string{}
	for _, carrier := range slices.Sorted(maps.Keys(partitions)) {
		err := retry(ctx, func(ctx context.Context) error {
			var k whoisKey
			if err := r.ask(ctx, group, carrier, &k); err != nil {
				return err
			}
			p := partitions[carrier]
			if k.Partition != p || k.Range.Worker == "" || k.Frontier < 0 || ends != nil && k.Frontier != ends[p] {
				return fmt.Errorf("whois says of %s, which is in partition %d: %+v", carrier, p, k)
			}
			owners[k.Range.Worker] += " " + carrier
			return nil
		})
		if err != nil {
			return err
		}
	}
	r.say("whois knows all %d carriers, which are with %d workers (%.1f s): %v", len(partitions), len(owners), time.Since(begin).Seconds(), owners)
	return nil
}
