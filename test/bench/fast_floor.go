package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/test/load"
)

// floorPerGB returns the processor seconds for each GB that it takes to decompress a topic of one partition, split it by key, and compress
// the parts. Reading it does not count, and nothing is stored or sent.
func (e *env) floorPerGB(ctx context.Context, t *filledTopic) (float64, error) {
	conn, err := load.Dial(e.kafka)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	var s split.Splitter
	var total time.Duration
	for offset := int64(0); offset < int64(t.perPartition); {
		batches, err := fetchBatches(conn, t.name, offset)
		if err != nil {
			return 0, err
		}
		took, err := threadTime(func() error { return splitAll(&s, batches) })
		if err := errors.Join(err, ctx.Err()); err != nil {
			return 0, err
		}
		total += took
		offset = split.ExtentOf(batches).Next
	}
	return total.Seconds() / t.gigabytes(), nil
}

// fetchBatches reads partition 0 with the daemon's size of a read. The result has at least one batch.
func fetchBatches(conn *load.Conn, topic string, offset int64) ([]byte, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 2<<20
	req := kmsg.NewPtrFetchRequest()
	req.SetVersion(12)
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := conn.Request(req)
	if err != nil {
		return nil, err
	}
	found := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if split.ExtentOf(found.RecordBatches).Size == 0 {
		return nil, errors.Join(fmt.Errorf("cannot read %s at offset %d", topic, offset), kerr.ErrorForCode(found.ErrorCode))
	}
	return found.RecordBatches, nil
}

func splitAll(s *split.Splitter, batches []byte) error {
	s.Begin(split.Input{Records: batches, Rule: fetch.Rule{Partitions: 1, Factor: viewFactor}})
	for {
		chunk, err := s.Next()
		if err != nil || chunk.First == chunk.Next {
			return err
		}
		for bucket := range int32(viewFactor) {
			s.Bucket(bucket, 0, split.Encoding{})
		}
	}
}

// threadTime returns the processor time of f, without that of other goroutines.
func threadTime(f func() error) (time.Duration, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var before, after unix.Timespec
	err := errors.Join(unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &before), f(), unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &after))
	return time.Duration(after.Nano() - before.Nano()), err
}
