package twin

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/lab"
)

var (
	disruptionsFlag = flag.Int("disruptions", 0, "TestKafka: the number of elections, restarts, compactions and growths; 0 skips the test")
	daemonFlag      = flag.String("daemon", "", "TestKafka: the daemon's binary; default: built from the source")
)

// smallestCache is the least that --view-cache-bytes takes.
const smallestCache = 16 << 20

func TestKafka(t *testing.T) {
	if *disruptionsFlag == 0 {
		t.Skip("needs Java and ten minutes: make interop SUITE=twin")
	}
	w, l := &wire{}, newLayout(*seedFlag)
	w.closeIdle()
	defer w.closeIdle()
	kafka := startCluster(t, w, l)
	d := &realDaemons{t: t, wire: w, Cluster: lab.StartForTest(t, lab.Options{
		Bin: *daemonFlag, Kafka: kafka.Bootstrap(), FirstBroker: 1, Args: []string{"--view-cache-bytes", fmt.Sprint(smallestCache)},
	})}
	for _, name := range []string{lenientView, strictView} {
		await(t, "create the view", func() error { return d.createView(name, l.factor) })
	}
	r := &run{
		t: t, kafka: kafka, daemons: d, layout: l, tally: newTally(),
		budgeted: true, largeBatch: 900_000, cache: smallestCache,
		waits:  []time.Duration{0, 0, 10 * time.Millisecond, 10 * time.Millisecond, 20 * time.Millisecond, 50 * time.Millisecond, 500 * time.Millisecond},
		pauses: []time.Duration{10 * time.Millisecond, 100 * time.Millisecond, 1100 * time.Millisecond},
		idle:   11 * time.Second, replication: 10 * time.Second, recovery: 30 * time.Second,
	}
	// There are twice the model's lanes, and most readers have no group that would spare them the error.
	r.tally.rates[allowLaneFails] = 4 * (allowedRates[allowLaneFails] + allowedRates[allowLaneGoesOn])
	r.tally.rates[allowDoubtFails] *= 4
	defer func() { t.Logf("seed %d: %v", *seedFlag, r.tally) }()
	r.play(generate(*seedFlag, *disruptionsFlag, 80))
	r.tally.checkAllowances(t)
}

// realDaemons is three daemons, as processes.
type realDaemons struct {
	t *testing.T
	*lab.Cluster
	wire *wire
	ids  sync.Map // of the views, by name
}

func (d *realDaemons) bootstrap(c client) endpoint {
	return endpoint{d.Nodes[c.daemon].Bootstrap, c.software}
}

// port returns a daemon's port for a broker. Readers use all daemons, and not only the one that is advertised for the broker.
func (d *realDaemons) port(c client, broker int32) endpoint {
	args := d.Nodes[c.daemon].Args
	first, _, _ := strings.Cut(args[slices.Index(args, "--broker-ports")+1], "-")
	port, _ := strconv.Atoi(first)
	return endpoint{fmt.Sprintf("127.0.0.1:%d", port+int(broker)-1), c.software}
}

func (d *realDaemons) createView(name string, factor int32) error {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1, Configs: []kmsg.CreateTopicsRequestTopicConfig{
		{Name: "view.of", Value: new(topicName)}, {Name: "view.factor", Value: new(fmt.Sprint(factor))},
	}}
	resp, err := ask[*kmsg.CreateTopicsResponse](d.wire, d.bootstrap(client{}), &kmsg.CreateTopicsRequest{
		Version: 7, TimeoutMillis: int32(requestTimeout.Milliseconds()), Topics: []kmsg.CreateTopicsRequestTopic{topic},
	})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// split lets a group with more members than partitions have lanes. Their numbers keep their meaning after the members have left.
func (d *realDaemons) split(partitions int) (lanes []lane) {
	const group = "lanes"
	n := d.Nodes[0]
	command := func(args ...string) ([]byte, error) {
		return exec.CommandContext(d.t.Context(), n.Bin, args...).Output()
	}
	await(d.t, "enable lanes", func() error {
		_, err := command("lanes", "enable", group, "--no-merge", "--order-by=key", "--bootstrap", n.Bootstrap)
		return err
	})
	zeros := map[int32]position{}
	for p := range int32(partitions) {
		zeros[p] = position{0, -1}
	}
	d.commit(client{view: topicName}, group, zeros)
	members := 3 * partitions
	for range members {
		member, err := kgo.NewClient(kgo.SeedBrokers(n.Bootstrap), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topicName),
			kgo.DisableAutoCommit(), kgo.HeartbeatInterval(200*time.Millisecond))
		require.NoError(d.t, err)
		defer member.Close()
	}
	await(d.t, "await the lanes", func() error {
		var described []struct{ Shared httpapi.RangeGroup }
		out, err := command("groups", "describe", group, "--http", n.HTTP, "--output", "json")
		if err := errors.Join(err, json.Unmarshal(out, &described)); err != nil {
			return err
		}
		lanes = nil
		for _, p := range described[0].Shared.Partitions {
			for _, r := range p.Ranges {
				if r.Lane != 0 && r.State == "owned" {
					lanes = append(lanes, lane{p.Partition, r.Lane, keyrange.Range{Lo: r.Lo, Hi: r.Hi}})
				}
			}
		}
		if len(lanes) < members {
			return fmt.Errorf("the group is %s", out)
		}
		return nil
	})
	return lanes
}

func (d *realDaemons) fetch(broker int32, r *request) []response {
	if r.lanes != nil {
		r = new(*r)
		r.view, r.partitions = topicName, slices.Clone(r.partitions)
		for i, l := range r.lanes {
			r.partitions[i].partition = l.number
		}
	}
	var id [16]byte
	if known, ok := d.ids.Load(r.view); ok && r.software != "" {
		id = known.([16]byte)
	}
	return d.wire.fetch(d.port(r.client, broker).addr, id, r)
}

func (d *realDaemons) metadata(c client) []int32 {
	resp, err := d.wire.metadata(d.bootstrap(c), c.view)
	if err != nil || resp.Topics[0].ErrorCode != 0 {
		return nil
	}
	d.ids.Store(c.view, resp.Topics[0].TopicID)
	epochs := make([]int32, len(resp.Topics[0].Partitions))
	for _, p := range resp.Topics[0].Partitions {
		if epochs[p.Partition] = p.LeaderEpoch; p.ErrorCode != 0 || p.LeaderEpoch < 0 {
			return nil
		}
	}
	return epochs
}

func (d *realDaemons) listOffset(c client, broker, partition int32, latest bool) (int64, int16) {
	return d.wire.listOffset(d.port(c, broker), c.view, partition, c.committed, latest)
}

func (d *realDaemons) epochEnd(c client, broker, partition, current, epoch int32) (int64, int16) {
	resp, err := ask[*kmsg.OffsetForLeaderEpochResponse](d.wire, d.port(c, broker), &kmsg.OffsetForLeaderEpochRequest{
		Version: 4, ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{
			Topic: c.view, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{Partition: partition, CurrentLeaderEpoch: current, LeaderEpoch: epoch}},
		}},
	})
	if err != nil {
		return -1, codeNetwork
	}
	return resp.Topics[0].Partitions[0].EndOffset, resp.Topics[0].Partitions[0].ErrorCode
}

func (d *realDaemons) commit(c client, group string, offsets map[int32]position) {
	topic := kmsg.OffsetCommitRequestTopic{Topic: c.view}
	for p, at := range offsets {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: at.offset, LeaderEpoch: at.epoch})
	}
	await(d.t, "commit", func() error {
		resp, err := ask[*kmsg.OffsetCommitResponse](d.wire, d.bootstrap(c), &kmsg.OffsetCommitRequest{
			Version: 8, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{topic},
		})
		for i := 0; err == nil && i < len(offsets); i++ {
			err = kerr.ErrorForCode(resp.Topics[0].Partitions[i].ErrorCode)
		}
		return err
	})
}

func (d *realDaemons) committed(c client, group string, partitions []int32) map[int32]position {
	req := &kmsg.OffsetFetchRequest{Version: 7, Group: group}
	if partitions != nil {
		req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: c.view, Partitions: partitions}}
	}
	offsets := map[int32]position{}
	await(d.t, "fetch the committed offsets", func() error {
		resp, err := ask[*kmsg.OffsetFetchResponse](d.wire, d.bootstrap(c), req)
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.Offset >= 0 {
					offsets[p.Partition] = position{p.Offset, p.LeaderEpoch}
				}
			}
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	return offsets
}

func (d *realDaemons) restart(daemon int, how kind) {
	n, ctx := d.Nodes[daemon], d.t.Context()
	map[kind]func(){
		opRestart: func() { require.NoError(d.t, errors.Join(n.Stop(), n.Start(ctx))) },
		opKill:    func() { n.Kill(); require.NoError(d.t, n.Start(ctx)) },
		opKillAll: func() { d.Kill(); require.NoError(d.t, d.Start(ctx)) },
		opReplace: func() { d.replace(n) },
	}[how]()
	for _, n := range d.Nodes {
		require.NoError(d.t, d.CatchUp(ctx, n))
	}
	d.wire.closeIdle()
}

// replace follows "Replace a node" of docs/guides/cluster.md.
func (d *realDaemons) replace(n *lab.Node) {
	peer := d.Others(n)[0]
	command := func(args ...string) {
		await(d.t, "cluster "+args[0], func() error {
			out, err := exec.CommandContext(d.t.Context(), n.Bin, slices.Concat([]string{"cluster"}, args, []string{"--node", peer.Raft})...).CombinedOutput()
			if err != nil {
				return fmt.Errorf("%w: %s", err, out)
			}
			return nil
		})
	}
	command("remove", fmt.Sprint(n.ID))
	n.Kill()
	require.NoError(d.t, os.RemoveAll(n.Dir))
	// In place: a fetch may be reading the other arguments.
	if i := slices.Index(n.Args, "--cluster"); i >= 0 {
		n.Args[i], n.Args[i+1] = "--join", peer.Raft
	}
	require.NoError(d.t, n.Start(d.t.Context()))
	command("promote", fmt.Sprint(n.ID), "--wait")
}

func (d *realDaemons) passedGaps(daemon int) uint64 {
	lost, _ := d.Nodes[daemon].Metric(d.t.Context(), `coordinatord_gaps_passed_total{records="lost"}`)
	unknown, _ := d.Nodes[daemon].Metric(d.t.Context(), `coordinatord_gaps_passed_total{records="unknown"}`)
	return uint64(lost + unknown)
}
