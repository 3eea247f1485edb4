package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
)

const (
	failoverTopic   = "failover"
	failoverPace    = 100 * time.Millisecond
	failoverKills   = 3
	failoverTimeout = 2 * time.Minute
	failoverTarget  = 1.0 // seconds
	// librdkafkaTarget allows for one lost FindCoordinator request: librdkafka may send it to the dying daemon, and then backs off.
	librdkafkaTarget = 1.5
	// failoverCalm is the age of the clients at a kill. franz-go does not ask for Metadata within 5 s of its last request, and
	// librdkafka doubles its backoff for a connection that is younger than 10 s.
	failoverCalm = 11 * time.Second
)

// failover measures how long real client libraries cannot commit after a kill, beside one broker and beside three.
func failover(ctx context.Context, e *env) error {
	libs, err := libraries(ctx, e)
	if err != nil {
		return err
	}
	for _, brokers := range []int{1, 3} {
		if err := failoverBeside(ctx, e, brokers, libs); err != nil {
			return fmt.Errorf("beside %d brokers: %w", brokers, err)
		}
	}
	e.table.note("Failover: seconds from kill -9 until each of %d groups has begun and completed a commit; commits are %v apart. Median and worst of %d kills "+
		"of a daemon that leads and is advertised for a broker. Kafka: one kill of a broker; a lone broker is restarted at once.", killGroups, failoverPace, e.rounds(failoverKills))
	return nil
}

func failoverBeside(ctx context.Context, e *env, brokers int, libs []library) error {
	kafka, err := realkafka.Start(ctx, realkafka.Options{Brokers: brokers, Properties: map[string]string{"group.initial.rebalance.delay.ms": "0"}})
	if err != nil {
		return err
	}
	defer kafka.Close()
	victim := kafka.Brokers()[0]
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(victim.Addr))
	if err != nil {
		return err
	}
	defer admin.Close()
	if _, err := admin.CreateTopic(ctx, 3, int16(brokers), nil, failoverTopic); err != nil {
		return err
	}
	ours := make([]spread, len(libs))
	for i, lib := range libs {
		if ours[i], err = killDaemons(ctx, e, kafka.Bootstrap(), victim.ID, lib); err != nil {
			return fmt.Errorf("%s: %w", lib.name, err)
		}
	}
	// All libraries share one kill of a broker, because Kafka takes long to recover.
	return withConsumers(ctx, kafka.Bootstrap(), libs, func(ctx context.Context, seen []*recovery) error {
		at := time.Now()
		victim.Kill()
		for _, s := range seen {
			s.mark()
		}
		if brokers == 1 {
			if err := victim.Start(ctx); err != nil {
				return err
			}
		}
		for i, lib := range libs {
			last, err := seen[i].wait(ctx)
			if err != nil {
				return fmt.Errorf("%s at Kafka: %w", lib.name, err)
			}
			worst, target := slices.Max(ours[i]), failoverTarget
			if lib.name == "librdkafka" {
				target = librdkafkaTarget
			}
			e.table.add(row{
				fmt.Sprintf("failover, s, %d-broker Kafka: %s", brokers, lib.name), fmt.Sprintf("%.2f, worst %.2f", ours[i].median(), worst),
				fmt.Sprintf("%.2f", last.Sub(at).Seconds()), "", fmt.Sprintf("worst <= %v", target), verdictIf(worst <= target),
			})
		}
		return nil
	})
}

// killDaemons measures several kills. Each has daemons and consumers of its own, since those that have seen a daemon die use
// aliases, and so keep their coordinators away from the next victim.
func killDaemons(ctx context.Context, e *env, kafka string, broker int, lib library) (took spread, err error) {
	for range e.rounds(failoverKills) {
		pause, err := killDaemon(ctx, e, kafka, broker, lib)
		if err != nil {
			return nil, err
		}
		took = append(took, pause.Seconds())
		e.say("%s: every group commits again after %v", lib.name, pause.Round(time.Millisecond))
	}
	return took, nil
}

// killDaemon starts three daemons and kills the one that is advertised for a broker, after making it the leader: clients lose
// their connections and wait for an election. It returns the longest pause in the commits of a group.
func killDaemon(ctx context.Context, e *env, kafka string, broker int, lib library) (pause time.Duration, err error) {
	dir, err := os.MkdirTemp(e.dir, "failover-")
	if err != nil {
		return 0, err
	}
	args := []string{lab.NoInitialDelay, "--log-level=warn"}
	daemons, err := lab.Start(ctx, lab.Options{Bin: e.bin, Dir: dir, Kafka: kafka, FirstBroker: broker, Args: args})
	if err != nil {
		return 0, err
	}
	defer daemons.Close()
	err = withConsumers(ctx, daemons.Bootstrap(), []library{lib}, func(ctx context.Context, seen []*recovery) error {
		lab.Pause(ctx, failoverCalm)
		victim, err := daemons.Advertised(ctx, int32(broker))
		if err != nil {
			return err
		}
		if err := daemons.Transfer(ctx, victim); err != nil {
			return err
		}
		seen[0].mark()
		if _, err := seen[0].wait(ctx); err != nil {
			return err
		}
		at := time.Now()
		victim.Kill()
		seen[0].mark()
		last, err := seen[0].wait(ctx)
		pause = last.Sub(at)
		return err
	})
	return pause, err
}

// withConsumers calls measure once all groups of the libraries commit, and stops the consumers afterwards.
func withConsumers(ctx context.Context, bootstrap string, libs []library, measure func(context.Context, []*recovery) error) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	running, ctx := errgroup.WithContext(ctx)
	seen := make([]*recovery, len(libs))
	run := time.Now().UnixNano() // the guard members of earlier daemons are still in their groups at Kafka
	for i, lib := range libs {
		seen[i] = &recovery{}
		seen[i].mark()
		running.Go(func() error { return lib.run(ctx, bootstrap, fmt.Sprintf("failover-%d-%d-", run, i), seen[i]) })
	}
	running.Go(func() error {
		defer stop()
		for i, s := range seen {
			if _, err := s.wait(ctx); err != nil {
				return fmt.Errorf("%s, before any kill: %w", libs[i].name, err)
			}
		}
		return measure(ctx, seen)
	})
	return running.Wait()
}
