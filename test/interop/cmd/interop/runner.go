package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"

	"github.com/coordinatord/coordinatord/test/interop/suite"
)

type runner struct {
	options
	kafka *realkafka.Cluster // Behind the daemons.

	mu     sync.Mutex
	secure map[int]*suite.SecureKafka // Behind those with TLS, by the number of brokers.
	mortal *realkafka.Cluster         // For scenarios that kill brokers; nil: none was needed yet.
}

// prepare builds the daemon and starts the Kafka behind it.
func (r *runner) prepare(ctx context.Context) error {
	if r.direct {
		return nil
	}
	var err error
	if r.binary == "" {
		if r.binary, err = lab.Build(ctx, r.logs); err != nil {
			return err
		}
	}
	if r.brokers == 0 {
		r.brokers = 3
		if r.quick {
			r.brokers = 1
		}
	}
	r.kafka, err = realkafka.AttachOrStart(ctx, realkafka.Options{Brokers: r.brokers, Heap: "768m"})
	return err
}

// secured is the Kafka behind daemons with TLS, started when the first of them needs it.
func (r *runner) secured(ctx context.Context, brokers int) (*suite.SecureKafka, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.secure[brokers] == nil {
		kafka, err := suite.StartSecureKafka(ctx, filepath.Join(r.logs, fmt.Sprint("secure-kafka-", brokers)), brokers)
		if err != nil {
			return nil, err
		}
		r.secure[brokers] = kafka
	}
	return r.secure[brokers], nil
}

// dying is the Kafka whose brokers die. It starts at first use.
func (r *runner) dying(ctx context.Context) (kafka *realkafka.Cluster, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mortal == nil {
		r.mortal, err = realkafka.Start(ctx, realkafka.Options{Brokers: 3, Heap: "768m"})
	}
	return r.mortal, err
}

func (r *runner) close() error {
	var errs []error
	if r.kafka != nil {
		errs = append(errs, r.kafka.Close())
	}
	for _, kafka := range r.secure {
		errs = append(errs, kafka.Close())
	}
	if r.mortal != nil {
		errs = append(errs, r.mortal.Close())
	}
	return errors.Join(errs...)
}

// play runs jobs, several at once. Jobs that kill brokers share one Kafka and run in turn.
func (r *runner) play(ctx context.Context, all []*job) ([]suite.Pair, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	queue := make(chan *job)
	var single, others []*job
	for _, j := range all {
		switch j.kind { //nolint:exhaustive // Three kinds are special.
		case suite.Example: // It measures speed, so nothing runs beside it.
			if err := r.one(ctx, j); err != nil {
				return nil, fmt.Errorf("%s %s: %w", j.name, j.kind, err)
			}
		case suite.ViewMoves, suite.LanesSecure:
			single = append(single, j)
		default:
			others = append(others, j)
		}
	}
	errs := make([]error, r.parallel)
	var wg sync.WaitGroup
	for i := range r.parallel {
		wg.Go(func() {
			run := func(j *job) {
				if err := r.one(ctx, j); err != nil && errs[i] == nil {
					errs[i] = fmt.Errorf("%s %s: %w", j.name, j.kind, err)
					cancel()
				}
			}
			if i == 0 {
				for _, j := range single {
					run(j)
				}
			}
			for j := range queue {
				run(j)
			}
		})
	}
	for _, j := range others {
		queue <- j
	}
	close(queue)
	wg.Wait()
	var pairs []suite.Pair
	seen := map[*suite.Pair]bool{}
	for _, j := range all {
		if !seen[j.pair] && *j.pair != (suite.Pair{}) {
			seen[j.pair] = true
			pairs = append(pairs, *j.pair)
		}
	}
	return pairs, errors.Join(errs...)
}

// controlTries is how often a scenario is played at most when it fails on Kafka itself: a client or a machine that is not up
// to it says nothing about the daemon.
const controlTries = 3

// one runs one job.
func (r *runner) one(ctx context.Context, j *job) (err error) {
	for try := 1; ; try++ {
		if j.on == onKafka {
			j.pair.Direct, err = r.play1(ctx, j, onKafka, try)
			if err != nil || try == controlTries || !j.pair.Direct.Failed() {
				return err
			}
			continue
		}
		result, err := r.play1(ctx, j, j.on, try)
		if j.on == onCluster {
			j.pair.Cluster = result
		} else {
			j.pair.Daemon = result
		}
		if err != nil || !result.Failed() || j.control || !j.kind.OnKafka() {
			return err
		}
		// No control was run: it is now, and only where it fails too the scenario is played again.
		control, err := r.play1(ctx, j, onKafka, try)
		if err != nil || try == controlTries || !control.Failed() {
			j.pair.Direct = control
			return err
		}
	}
}

// play1 plays a job's scenario once, on a target of its own.
func (r *runner) play1(ctx context.Context, j *job, on place, try int) (result *suite.Result, err error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	name := string(on)
	if try > 1 {
		name = fmt.Sprintf("%s-%d", name, try)
	}
	dir := suite.Logs(r.logs, j.name, j.kind, name)
	defer func() {
		if err == nil && result != nil {
			fmt.Fprintln(os.Stdout, result.Summary(name))
		}
	}()
	if j.kind == suite.Example {
		return suite.RunExample(ctx, r.binary, dir, j.clients[0], j.clients[1])
	}
	if j.kind.OfLanes() {
		return r.playLanes(ctx, j, dir)
	}
	ranged := j.kind == suite.Range || j.kind == suite.Mixed || j.kind == suite.WithRange
	var flags []string
	if ranged {
		flags = suite.RangeFlags
	}
	if j.clients[0].Consumer() {
		flags = slices.Concat(flags, suite.ConsumerFlags(j.kind))
	}
	var target suite.Target
	switch on {
	case onKafka:
		target, err = suite.StartDirect(ctx, "512m", suite.ConsumerProperties(j.kind))
	case onCluster:
		target, err = suite.StartCluster(ctx, r.binary, dir, r.kafka.Bootstrap(), r.kafka.Brokers()[0].ID,
			append([]string{"--group.initial.rebalance.delay.ms=0"}, flags...)...)
	case onDaemon:
		switch j.kind { //nolint:exhaustive // The others are beside the Kafka of all.
		case suite.ViewMoves:
			var kafka *realkafka.Cluster
			if kafka, err = r.dying(ctx); err == nil {
				target, err = suite.StartBrokers(ctx, r.binary, dir, kafka)
			}
		case suite.Secure:
			var kafka *suite.SecureKafka
			if kafka, err = r.secured(ctx, 1); err == nil {
				target, err = suite.StartGuarded(ctx, r.binary, dir, kafka)
			}
		default:
			target, err = suite.StartDaemon(ctx, r.binary, dir, r.kafka, flags...)
		}
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, target.Close()) }()
	if ranged || j.kind == suite.WithClassic {
		return suite.RunRange(ctx, j.kind, j.name, j.clients, target, dir)
	}
	if j.kind == suite.Pattern {
		return suite.RunPattern(ctx, j.clients[0], target, dir)
	}
	if j.kind.OfView() {
		return suite.RunView(ctx, j.clients[0], target, j.kind, dir)
	}
	return suite.Run(ctx, j.clients[0], target, j.kind, dir)
}

// playLanes plays a scenario of lanes.
func (r *runner) playLanes(ctx context.Context, j *job, dir string) (result *suite.Result, err error) {
	var target suite.Target
	if j.kind == suite.LanesSecure {
		var kafka *suite.SecureKafka
		if kafka, err = r.secured(ctx, 3); err == nil {
			target, err = suite.StartSecureCluster(ctx, r.binary, dir, kafka, suite.LaneFlags(j.kind)...)
		}
	} else {
		target, err = suite.StartDaemon(ctx, r.binary, dir, r.kafka, suite.LaneFlags(j.kind)...)
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, target.Close()) }()
	return suite.RunLanes(ctx, r.binary, j.clients[0], target, j.kind, dir)
}

// compareTools compares Kafka's command line tools on a Kafka of their own, so that
// all sides list the same.
func (r *runner) compareTools(ctx context.Context) (cases []suite.ToolCase, err error) {
	begin := time.Now()
	clients := slices.DeleteFunc(suite.Clients(), func(c *suite.Client) bool { return c.Name != "franz-go" })
	if err := suite.Install(ctx, clients); err != nil {
		return nil, err
	}
	cluster, err := realkafka.Start(ctx, realkafka.Options{Heap: "512m"})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	dir := filepath.Join(r.logs, "tools")
	daemon, err := suite.StartDaemon(ctx, r.binary, filepath.Join(dir, "daemon"), cluster)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, daemon.Close()) }()
	sides := []suite.ToolSide{{Name: "daemon", Target: daemon}}
	if !r.quick {
		follower, err := suite.StartFollower(ctx, r.binary, filepath.Join(dir, "cluster"), cluster, "--group.initial.rebalance.delay.ms=0")
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, follower.Close()) }()
		sides = append(sides, suite.ToolSide{Name: "follower", Target: follower})
	}
	cases, err = suite.CompareTools(ctx, suite.Beside(cluster), sides, clients[0], filepath.Join(dir, "calls"))
	if err == nil {
		same := 0
		for _, c := range cases {
			if c.Same() {
				same++
			}
		}
		fmt.Fprintf(os.Stdout, "%-24s %-8s %-7s %4.0f s  %d of %d calls the same\n", "tools", "", "both", time.Since(begin).Seconds(), same, len(cases))
	}
	return cases, err
}
