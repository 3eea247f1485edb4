package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/dev/fakekafka"
	"github.com/coordinatord/coordinatord/test/realkafka"
)

type runningKafka struct {
	bootstrap   string
	firstBroker int
	stop        func() // also removes its data
}

func startKafka(ctx context.Context, kind string, brokers int) (runningKafka, error) {
	switch {
	case brokers < 1:
		return runningKafka{}, fmt.Errorf("--brokers must be at least 1, not %d", brokers)
	case kind == "real":
		return startReal(ctx, brokers)
	case kind == "fake":
		return startFake(ctx, brokers)
	}
	return runningKafka{}, fmt.Errorf("--kafka must be real or fake, not %q", kind)
}

func startReal(ctx context.Context, brokers int) (runningKafka, error) {
	fmt.Fprintf(os.Stderr, "starting Apache Kafka %s with %d brokers; that may take a minute, and the first time it is fetched\n", realkafka.Version, brokers)
	kafka, err := realkafka.Start(ctx, realkafka.Options{Brokers: brokers})
	if err != nil {
		return runningKafka{}, err
	}
	return runningKafka{bootstrap: kafka.Bootstrap(), firstBroker: kafka.Brokers()[0].ID, stop: func() { _ = kafka.Close() }}, nil
}

// startFake creates the topics of make run, so that the steps of the quick start work.
func startFake(ctx context.Context, brokers int) (runningKafka, error) {
	dir, err := os.MkdirTemp("", "fakekafka")
	if err != nil {
		return runningKafka{}, err
	}
	kafka, err := fakekafka.Start(ctx, fakekafka.Config{
		Dir: dir, Brokers: brokers, DefaultPartitions: 1,
		Topics: []fakekafka.TopicSpec{{Name: "orders", Partitions: 6}, {Name: "jobs", Partitions: 1}},
	}, zap.NewNop())
	if err != nil {
		_ = os.RemoveAll(dir)
		return runningKafka{}, err
	}
	stop := func() {
		kafka.Close()
		_ = os.RemoveAll(dir)
	}
	return runningKafka{bootstrap: strings.Join(kafka.Addrs(), ","), stop: stop}, nil
}
