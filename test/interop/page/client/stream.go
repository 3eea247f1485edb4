package main

import (
	"context"
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/test/load"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A stream thread reports these offsets for each of its warm-up tasks, so they never finish.
const restored, changelogEnd = 6000, 24_000

// stream is a thread of a streams group with one state store, whose changelog is GROUP-store-changelog. It processes nothing.
func stream(ctx context.Context, brokers []string, topic, group, name string) error {
	conn, err := load.Dial(brokers[0]) // franz-go's client does not send this request
	if err != nil {
		return err
	}
	defer conn.Close()
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Version = 1
	req.Group, req.MemberID, req.ProcessID, req.RebalanceTimeoutMillis = group, name, new("process-"+name), 60_000
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
		{SubtopologyID: "0", SourceTopics: []string{topic}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: group + "-store-changelog"}}},
	}}
	for tick := time.Tick(250 * time.Millisecond); ctx.Err() == nil; <-tick {
		msg, err := conn.Request(req)
		if err != nil {
			return err
		}
		resp := msg.(*kmsg.StreamsGroupHeartbeatResponse)
		if err := kerr.ErrorForCode(resp.ErrorCode); kerr.IsRetriable(err) {
			continue
		} else if err != nil {
			return fmt.Errorf("StreamsGroupHeartbeat: %w", err)
		}
		req.MemberEpoch, req.Topology, req.TaskOffsets, req.TaskEndOffsets = resp.MemberEpoch, nil, []kmsg.TaskOffset{}, []kmsg.TaskOffset{}
		if resp.ActiveTasks != nil {
			req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = resp.ActiveTasks, resp.StandbyTasks, resp.WarmupTasks
		}
		for _, tasks := range req.WarmupTasks {
			for _, partition := range tasks.Partitions {
				at := func(offset int64) kmsg.TaskOffset {
					return kmsg.TaskOffset{SubtopologyID: tasks.SubtopologyID, Partition: partition, Offset: offset}
				}
				req.TaskOffsets, req.TaskEndOffsets = append(req.TaskOffsets, at(restored)), append(req.TaskEndOffsets, at(changelogEnd))
			}
		}
	}
	return nil
}
