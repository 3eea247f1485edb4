package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/coordinatord/coordinatord/test/load"
)

const largeGroupCount, largeGroupPartitions = 100, 10_000

// largeGroups compares all bytes that the daemon writes with those of its log, for commits of one partition to large groups.
func largeGroups(ctx context.Context, e *env) error {
	const what = "commits to 100 groups of 10,000 partitions: bytes written, times the log's"
	if err := e.commitToLargeGroups(ctx, what, 2000/e.shrink, 10*time.Millisecond); err != nil {
		return err
	}
	// So short a run has no snapshot. This one has the commits of ten minutes at full speed, and a snapshot as soon as each is due.
	return e.commitToLargeGroups(ctx, "… over three snapshots", 62_000, 0, "--raft-snapshot-interval=100ms")
}

func (e *env) commitToLargeGroups(ctx context.Context, what string, commits int, every time.Duration, args ...string) error {
	const partitions = 100
	t := &filledTopic{partitions: partitions, name: "large-groups"}
	if err := e.topic(ctx, t.name, partitions); err != nil {
		return err
	}
	d, err := e.viewDaemon(ctx, args...)
	if err != nil {
		return err
	}
	defer d.close()
	b, err := d.createView(ctx, t, largeGroupPartitions/partitions)
	if err != nil {
		return err
	}
	prefix := fmt.Sprint("large-", d.Pid(), "-") // Kafka has the offsets of an earlier daemon's groups
	err = withConn(d.Bootstrap, func(conn *load.Conn) (err error) {
		for g := 0; g < largeGroupCount && err == nil; g++ {
			err = commitRange(conn, fmt.Sprint(prefix, g), b.topic, 0, largeGroupPartitions, 0)
		}
		return err
	})
	if err != nil {
		return err
	}
	// After an orderly restart, no write of this setup is pending.
	if err := d.Stop(progressTimeout); err != nil {
		return err
	}
	restarted, err := d.server.Start(ctx)
	if err != nil {
		return err
	}
	d.Daemon = restarted
	writtenBefore, loggedBefore, err := d.written(ctx)
	if err != nil {
		return err
	}
	err = withConn(d.Bootstrap, func(conn *load.Conn) (err error) {
		random, begin := rand.New(rand.NewPCG(1, 2)), time.Now()
		for i := 0; i < commits && err == nil; i++ {
			time.Sleep(time.Until(begin.Add(time.Duration(i) * every)))
			err = commitRange(conn, fmt.Sprint(prefix, random.IntN(largeGroupCount)), b.topic, random.IntN(largeGroupPartitions), 1, int64(i))
		}
		return err
	})
	if err != nil {
		return err
	}
	written, logged, err := d.written(ctx)
	if err != nil {
		return err
	}
	written, logged = written-writtenBefore, logged-loggedBefore
	e.table.addGoal(fmt.Sprintf("%s (%.2f MB for %.2f)", what, written/1e6, logged/1e6), written/logged, 20)
	return nil
}

// written returns the bytes of all write calls of the daemon, sockets included, and those of its Raft entries.
func (d *viewDaemon) written(ctx context.Context) (all, log float64, err error) {
	if log, err = d.server.Metric(ctx, "coordinatord_log_bytes_total"); err != nil {
		return 0, 0, err
	}
	all, err = procNumber(d.Pid(), "io", "wchar:")
	return all, log, err
}

func withConn(addr string, f func(*load.Conn) error) error {
	conn, err := load.Dial(addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.Retry = true
	return f(conn)
}

// commitRange commits an offset for n partitions from first on.
func commitRange(conn *load.Conn, group, topic string, first, n int, offset int64) error {
	req := load.CommitRequest(group, topic, n, offset)
	for i := range req.Topics[0].Partitions {
		req.Topics[0].Partitions[i].Partition += int32(first)
	}
	resp, err := conn.Request(req)
	if err != nil {
		return err
	}
	return load.CheckCommit(resp)
}
