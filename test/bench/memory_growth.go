package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/memory"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/test/realkafka"
)

// idleCost is what a daemon takes while its clients are idle.
type idleCost struct {
	peak float64 // resident bytes
	cpu  time.Duration
}

const idleSeconds = 10

func (e *env) idleCostOf(ctx context.Context, d *viewDaemon) (idleCost, error) {
	const tick = 10 * time.Millisecond // of the kernel's count, which is rounded up
	before, errBefore := d.CPU()
	lab.Pause(ctx, e.seconds(idleSeconds))
	after, errAfter := d.CPU()
	peak, err := d.peakResident()
	return idleCost{peak, after - before + tick}, errors.Join(errBefore, errAfter, err, ctx.Err())
}

// growth measures a daemon with n of something and with a quarter of them, and requires that the costs grow no faster than the number.
func (e *env) growth(what string, n int, measure func(n int) (idleCost, error)) (bytesEach float64, err error) {
	const factor = 4
	few, errFew := measure(n / factor)
	many, errMany := measure(n)
	if err := errors.Join(errFew, errMany); err != nil {
		return 0, err
	}
	e.table.addCondition(fmt.Sprintf("%d %s against %d: peak memory (%.0f and %.0f MiB)", n, what, n/factor, many.peak/(1<<20), few.peak/(1<<20)),
		many.peak/few.peak, factor)
	e.table.addCondition(fmt.Sprintf("… idle processor time (%v and %v in %v)", many.cpu, few.cpu, e.seconds(idleSeconds)),
		many.cpu.Seconds()/few.cpu.Seconds(), factor)
	return (many.peak - few.peak) / float64(n-n/factor), nil
}

// memoryConnections opens TLS connections, each with its own connection to the broker behind it.
func memoryConnections(ctx context.Context, e *env) error {
	files, err := e.authority.Issue("daemon")
	if err != nil {
		return err
	}
	each, err := e.growth("TLS connections", 2000, func(n int) (idleCost, error) {
		d, err := e.viewDaemon(ctx, "--tls-cert", files.Cert, "--tls-key", files.Key)
		if err != nil {
			return idleCost{}, err
		}
		defer d.close()
		config := e.authority.Client()
		for range n {
			conn, err := dialThrough(d.Bootstrap, config)
			if err != nil {
				return idleCost{}, err
			}
			defer conn.Close()
		}
		return e.idleCostOf(ctx, d)
	})
	if err != nil {
		return err
	}
	e.table.addCondition("… KiB for each further one, against the formula's", each/1024, float64(memory.Need(0, 0, 1)-memory.Need(0, 0, 0))/1024)
	return nil
}

// dialThrough returns a connection on which a request has passed to the broker.
func dialThrough(addr string, config *tls.Config) (*load.Conn, error) {
	conn, err := load.DialTLS(addr, config)
	if err != nil {
		return nil, err
	}
	if _, err := conn.Request(&kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: new("warm-up")}}}); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// memoryBrokers has a consumer wait at the end of a view whose topic has a partition on each broker of a fake Kafka.
func memoryBrokers(ctx context.Context, e *env) error {
	defer func(shared string) { e.kafka = shared }(e.kafka)
	_, err := e.growth("fake brokers", 100, func(n int) (idleCost, error) {
		topic := &filledTopic{partitions: n, name: "spread"}
		cluster, err := kfake.NewCluster(kfake.NumBrokers(n), kfake.SeedTopics(int32(n), topic.name))
		if err != nil {
			return idleCost{}, err
		}
		defer cluster.Close()
		for p := range int32(n) {
			if err := cluster.MoveTopicPartition(topic.name, p, p); err != nil {
				return idleCost{}, err
			}
		}
		e.kafka = cluster.ListenAddrs()[0]
		return e.idleOnBrokers(ctx, topic)
	})
	return err
}

func (e *env) idleOnBrokers(ctx context.Context, topic *filledTopic) (idleCost, error) {
	brokers := topic.partitions
	ports, err := realkafka.ReservePorts(brokers)
	if err != nil {
		return idleCost{}, err
	}
	defer ports.Release()
	d, err := e.viewDaemon(ctx, "--first-broker-id", "0", "--broker-ports", fmt.Sprintf("%d-%d", ports.Numbers[0], ports.Numbers[brokers-1]))
	if err != nil {
		return idleCost{}, err
	}
	defer d.close()
	view, err := d.createView(ctx, topic, 2)
	if err != nil {
		return idleCost{}, err
	}
	readers, err := openReaders(d.Bootstrap, view.merged())
	if err != nil {
		return idleCost{}, err
	}
	defer readers.close()
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	for sessions := 0.0; int(sessions) < brokers; {
		sessions, err = d.server.Metric(ctx, "coordinatord_fetch_sessions")
		if err := errors.Join(err, pause(ctx)); err != nil {
			return idleCost{}, fmt.Errorf("the consumer does not fetch from all brokers: %w", err)
		}
	}
	return e.idleCostOf(ctx, d)
}
