package twin

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	cursors "github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/keyrange"
)

// modelDaemons wires the daemon's packages cache, watch, cursor, summary and view as internal/daemon and the gateway do. Shared memory stands
// for the Raft log, and daemon 0 for its leader.
type modelDaemons struct {
	t       *testing.T
	kafka   *modelCluster
	cfg     modelConfig
	stopped []*modelDaemon
	nodes   [daemonCount]atomic.Pointer[modelDaemon]

	mu        sync.Mutex
	views     *view.Image
	summaries *summary.Image

	groups modelGroups
}

type modelConfig struct {
	cache.Config
	spillBytes  int64 // 0: there is no spill file
	damageSpill bool  // it loses its content now and then
	compacted   bool  // the topic's cleanup.policy
	followers   bool  // the daemons read from followers
}

// modelDaemon is the memory of one process.
type modelDaemon struct {
	*cache.Cache
	source   *modelSource
	watch    *watch.Watch
	cursors  *cursors.Loop
	advancer *coordinator.Advancer // of daemon 0
	spill    *cache.Spill
	ctx      context.Context
	cancel   context.CancelFunc
	running  sync.WaitGroup
}

func startModelDaemons(t *testing.T, kafka *modelCluster, cfg modelConfig, total *tally) *modelDaemons {
	v := view.View{Name: lenientView, ID: [16]byte{1}, Topic: topicName, Partitions: int32(len(kafka.layout.reals)), Factor: kafka.layout.factor}
	strict := v
	strict.Name, strict.ID = strictView, [16]byte{2}
	d := &modelDaemons{
		t: t, kafka: kafka, cfg: cfg, views: new(view.Image).With(v).With(strict), summaries: new(summary.Image),
		groups: modelGroups{state: image.New(nil)},
	}
	t.Cleanup(func() { d.checkStopped(total) })
	for i := range d.nodes {
		d.start(i)
		t.Cleanup(func() { d.stop(i, false) })
	}
	return d
}

// checkStopped checks that the caches have freed all memory and all of their spill files.
func (d *modelDaemons) checkStopped(total *tally) {
	time.Sleep(time.Minute) // after a failure, fetches may still be in flight
	for _, n := range d.stopped {
		stats := n.Stats()
		if stats.Held != 0 || stats.SpillHeld != 0 || stats.SpillErrors > 0 && !d.cfg.damageSpill {
			d.t.Errorf("a cache that is closed has %+v", stats)
		}
		if stats.SpillWritten > 0 {
			total.seen[eventSpilled]++
		}
	}
}

func (d *modelDaemons) start(daemon int) {
	n, cfg := &modelDaemon{source: newModelSource(d.kafka, d.cfg)}, d.cfg.Config
	var spillFile string
	if d.cfg.spillBytes > 0 {
		dir := d.t.TempDir()
		spill, err := cache.OpenSpill(dir, d.cfg.spillBytes)
		require.NoError(d.t, err)
		n.spill, cfg.Spill, spillFile = spill, spill, filepath.Join(dir, cache.SpillFile)
	}
	cfg.Source, cfg.Log = n.source, zap.NewNop()
	cfg.Replicated = func() *summary.Image {
		d.mu.Lock()
		defer d.mu.Unlock()
		return d.summaries
	}
	n.watch = watch.New(n.source)
	cfg.Watch = n.watch
	cfg.GroupInLog = func(_ context.Context, d *cache.Deletion) (bool, error) { return d.Topic == lenientView, nil }
	n.Cache = cache.New(cfg)
	n.cursors = cursors.New(cursors.Config{Watch: n.watch, Next: n.Next, MayCompact: n.source.MayCompact, Peers: d.searchPeers})
	n.ctx, n.cancel = context.WithCancel(context.Background())
	d.nodes[daemon].Store(n)
	n.running.Go(func() {
		for round := 1; sleep(n.ctx, 2*time.Second); round++ {
			if n.spill != nil && d.cfg.damageSpill {
				if err := os.Truncate(spillFile, 100); err != nil {
					d.t.Error(err)
				}
			}
			if daemon == 0 && round%3 == 0 {
				n.Refresh(n.ctx, d.image().Divides())
			}
			n.Publish(n.ctx, d.image().Divides(), d.replicate)
		}
	})
	if daemon == 0 {
		d.lead(n)
	}
}

func (d *modelDaemons) stop(daemon int, inOrder bool) {
	n := d.nodes[daemon].Load()
	n.cancel()
	n.running.Wait()
	n.cursors.Close()
	n.Close()
	defer n.watch.Close()
	if d.stopped = append(d.stopped, n); n.spill != nil {
		assert.NoError(d.t, n.spill.Close())
	}
	if inOrder {
		require.NoError(d.t, n.Publish(context.Background(), d.image().Divides(), d.replicate))
	}
}

func (d *modelDaemons) restart(daemon int, how kind) {
	for i := range d.nodes {
		if i == daemon || how == opKillAll {
			d.stop(i, how == opRestart)
			d.start(i)
		}
	}
}

// image returns the views, grown with their topic.
func (d *modelDaemons) image() *view.Image {
	d.kafka.mu.Lock()
	partitions := int32(len(d.kafka.logs[topicName]))
	d.kafka.mu.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, v := range d.views.Views {
		if v.RealPartitions() < partitions {
			if grown, err := v.Grow(partitions); assert.NoError(d.t, err) {
				d.views = d.views.With(grown)
			}
		}
	}
	return d.views
}

// replicate passes the summaries through their byte form, as the Raft log does.
func (d *modelDaemons) replicate(ctx context.Context, news []*summary.Summary) error {
	if !travel(ctx, -4) {
		return ctx.Err()
	}
	shown := d.image().Divides()
	d.mu.Lock()
	defer d.mu.Unlock()
	next, _ := d.summaries.With(news, shown)
	next, err := summary.Decode(summary.Append(nil, next))
	if assert.NoError(d.t, err) {
		d.summaries = next
	}
	return err
}

func (d *modelDaemons) searchPeers(ctx context.Context, searches []fetch.Search) (answers [][]fetch.NextRecord) {
	for i := 1; i < daemonCount; i++ {
		answers = append(answers, d.nodes[i].Load().cursors.Known(searches))
	}
	travel(ctx, -5)
	return answers
}

// split makes lanes from a half of a partition down to one that few keys have.
func (d *modelDaemons) split(partitions int) (lanes []lane) {
	for p := range int32(partitions) {
		for _, slots := range []keyrange.Range{{Lo: 1 << 31, Hi: 1<<32 - 1}, {Lo: 1 << 30, Hi: 1<<31 - 1}, {Hi: 1<<26 - 1}} {
			lanes = append(lanes, lane{p, 100 + int32(len(lanes)), slots})
		}
	}
	return lanes
}

// lookUp has the leader search the lanes of a request from its offsets.
func (d *modelDaemons) lookUp(r *request) []cursors.Result {
	queries := make([]cursors.Query, len(r.lanes))
	for i, l := range r.lanes {
		queries[i] = cursors.Query{
			Log: fetch.Log{Topic: topicName, Partition: l.partition}, Committed: r.committed,
			Cursors: []fetch.Cursor{{Selector: fetch.Slots(l.slots), From: r.partitions[i].offset}},
		}
	}
	leader := d.nodes[0].Load()
	return leader.cursors.LookUp(leader.ctx, queries)
}

var markers = map[string]cache.Marker{"apache-kafka-java": cache.EmptyBatch, "librdkafka": cache.EmptyControlBatch}

func (d *modelDaemons) fetch(_ int32, r *request) []response {
	n, v := d.nodes[r.daemon].Load(), d.image().Named(r.view)
	parts := make([]cache.Part, len(r.partitions))
	for i, p := range r.partitions {
		parts[i] = cache.Part{Topic: r.view, Offset: p.offset, LeaderEpoch: p.epoch, MaxBytes: p.maxBytes, Optional: r.optional, Ranges: r.ranges}
		switch {
		case r.lanes != nil:
			parts[i].Bucket.Log = fetch.Log{Topic: topicName, Partition: p.partition}
			parts[i].Partition, parts[i].Ranges = r.lanes[i].number, r.rangesOf(i)
			parts[i].Lane = &cache.Lane{End: cache.NoEnd, MaxRecords: r.laneRecords}
		case r.ranges != nil:
			parts[i].Bucket.Log = fetch.Log{Topic: topicName, Partition: p.partition}
		default:
			parts[i].Bucket = v.Bucket(p.partition)
		}
		// The gateway compares the client's epoch with its Metadata first.
		switch known := n.source.LeaderEpoch(parts[i].Bucket.Log); {
		case p.epoch < 0 || known < 0 || p.epoch == known:
		case p.epoch < known:
			parts[i].Refused = codeFencedEpoch
		default:
			parts[i].Refused = codeNotLeader
			n.source.refresh()
		}
	}
	deadline := time.Now()
	if r.minBytes > 0 {
		deadline = deadline.Add(r.wait)
	}
	req := cache.Request{
		Parts: parts, MinBytes: int(r.minBytes), MaxBytes: int(r.maxBytes), Committed: r.committed, Marker: markers[r.software], Reader: r.id,
		MaxLaneRecords: r.laneRecords,
	}
	if r.software == "" {
		req.Uncompressed = split.Snappy | split.LZ4 | split.Zstd
	}
	f := n.Begin(req)
	f.Await(n.ctx, deadline)
	defer f.Release()
	time.Sleep(100*time.Microsecond + r.writing) // other reads may evict the response's segments meanwhile
	responses := make([]response, len(parts))
	for i, p := range parts {
		responses[i] = response{code: p.Code, high: p.High, stable: p.LastStable, start: p.LogStart, records: bytes.Join(p.Records, nil), omitted: p.Omit}
		assert.Len(d.t, responses[i].records, p.Size)
		assert.False(d.t, p.Omit && (!r.optional || p.Size > 0 || p.Code != 0), "partition %d is omitted", r.partitions[i].partition)
		if n.ctx.Err() != nil {
			responses[i] = response{code: codeNetwork}
		}
	}
	return responses
}

func (d *modelDaemons) metadata(c client) (epochs []int32) {
	of, v := d.nodes[c.daemon].Load().source.refresh(), d.image().Named(c.view)
	for p := range v.Size() {
		epochs = append(epochs, of[v.Real(p)])
	}
	return epochs
}

func (d *modelDaemons) listOffset(c client, _, partition int32, latest bool) (offset int64, code int16) {
	d.kafka.with(topicName, d.image().Named(c.view).Real(partition), func(l *modelLog) {
		if offset = l.start; latest && c.committed {
			offset = l.stable()
		} else if latest {
			offset = l.end
		}
	})
	return offset, 0
}

func (d *modelDaemons) epochEnd(c client, _, partition, current, epoch int32) (offset int64, code int16) {
	d.kafka.with(topicName, d.image().Named(c.view).Real(partition), func(l *modelLog) {
		if offset = l.epochEnd(epoch).offset; current != l.epoch {
			code = codeFencedEpoch
		}
	})
	return offset, code
}

func (d *modelDaemons) passedGaps(daemon int) uint64 {
	stats := d.nodes[daemon].Load().Stats()
	return stats.PassedLosses + stats.PassedDoubts
}
