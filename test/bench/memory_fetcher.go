package main

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/load"
)

// divide has a group rest at the end of a topic with more members than partitions, and returns the partition numbers of each member.
func (g *plainGroup) divide(name string, t *filledTopic, members int) (numbers [][]int32, err error) {
	conn, err := load.Dial(g.addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	conn.Retry = true
	resp, err := conn.Request(load.CommitRequest(name, t.name, t.partitions, int64(t.perPartition)))
	if err != nil {
		return nil, err
	}
	g.options = []kgo.Opt{kgo.ConsumerGroup(name), kgo.FetchMaxWait(time.Second)}
	g.calm = 6 * time.Second // two heartbeats
	if err := errors.Join(load.CheckCommit(resp), orderBy(g.life, g.addr, name, "key"), g.add(members), g.settle(g.life)); err != nil {
		return nil, err
	}
	for _, client := range g.clients {
		numbers = append(numbers, slices.Sorted(maps.Keys(client.CommittedOffsets()[t.name])))
	}
	return numbers, nil
}

// fetchBacklog reads partition numbers from their start with the default sizes of clients, until no record is left to it and its peers.
// It only counts the records, so that the daemon limits the rate.
func fetchBacklog(ctx context.Context, addr string, numbers map[string][]int32, left *atomic.Int64) error {
	conn, err := load.Dial(addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.Patience = progressTimeout
	req := &kmsg.FetchRequest{Version: 11, ReplicaID: -1, MaxWaitMillis: 500, MinBytes: 1, MaxBytes: 50 << 20, SessionEpoch: -1}
	offsets := map[string]map[int32]*int64{}
	for _, topic := range slices.Sorted(maps.Keys(numbers)) {
		partitions := make([]kmsg.FetchRequestTopicPartition, len(numbers[topic]))
		offsets[topic] = map[int32]*int64{}
		for i, number := range numbers[topic] {
			partitions[i] = kmsg.FetchRequestTopicPartition{Partition: number, CurrentLeaderEpoch: -1, PartitionMaxBytes: 1 << 20}
			offsets[topic][number] = &partitions[i].FetchOffset
		}
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: topic, Partitions: partitions})
	}
	for left.Load() > 0 && ctx.Err() == nil {
		resp, err := conn.Request(req)
		if err != nil {
			return err
		}
		for _, t := range resp.(*kmsg.FetchResponse).Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil && !kerr.IsRetriable(err) {
					return err
				}
				left.Add(-passBatches(p.RecordBatches, offsets[t.Topic][p.Partition]))
			}
		}
	}
	return ctx.Err()
}

// passBatches moves an offset beyond the complete batches, and returns the number of their records.
func passBatches(batches []byte, offset *int64) (records int64) {
	const prefix, control = 12, 0x20 // the bytes up to the end of the length; an attribute
	for b := new(kmsg.RecordBatch); b.ReadFrom(batches) == nil; batches = batches[prefix+b.Length:] {
		*offset = b.FirstOffset + int64(b.LastOffsetDelta) + 1
		if b.Attributes&control == 0 {
			records += int64(b.NumRecords)
		}
	}
	return records
}
