package cache

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/view"
)

// roundTrip is how long the model's broker takes for a request.
const roundTrip = time.Millisecond

// stored is a batch of the model's log.
type stored struct {
	next  int64
	epoch int32
	bytes []byte
}

// model is a Source. All partitions of its topic have the same log.
type model struct {
	mu         sync.Mutex
	batches    []stored
	start, end int64
	epoch      int32
	epochs     []int64       // where each begins
	knownEpoch int32         // to the daemon
	changed    chan struct{} // closed and replaced
	reads      map[int64]int // by offset
	probes     int
	probeTakes time.Duration
	code       int16
	valueBytes int
	deleteOnly bool // the cleanup policy
}

func (m *model) change(do func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	do()
	close(m.changed)
	m.changed = make(chan struct{})
}

func (m *model) write(keys ...string) {
	m.change(func() {
		var records []byte
		for i, key := range keys {
			r := kmsg.Record{OffsetDelta: int32(i), Key: []byte(key), Value: make([]byte, m.valueBytes)}
			r.Length = int32(len(r.AppendTo(nil)) - 1)
			records = r.AppendTo(records)
		}
		b := (&kmsg.RecordBatch{
			FirstOffset: m.end, PartitionLeaderEpoch: m.epoch, Magic: 2, LastOffsetDelta: int32(len(keys) - 1), ProducerID: -1,
			NumRecords: int32(len(keys)), Records: records,
		}).AppendTo(nil)
		binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
		binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], castagnoli))
		m.end += int64(len(keys))
		m.batches = append(m.batches, stored{m.end, m.epoch, b})
	})
}

// elect has a leader take over whose log ends at an offset. The daemon learns of it with its next request.
func (m *model) elect(end int64) {
	m.change(func() {
		m.batches = slices.DeleteFunc(m.batches, func(b stored) bool { return b.next > end })
		m.end, m.epoch, m.epochs = end, m.epoch+1, append(m.epochs, end)
	})
}

func (m *model) trim(start int64) { m.change(func() { m.start = start }) }

func (m *model) answer() FetchResponse {
	m.knownEpoch = m.epoch
	return FetchResponse{Code: m.code, Epoch: m.epoch, High: m.end, LastStable: m.end, LogStart: m.start}
}

// settle lets the test finish the steps that it takes at this instant, so that the broker never sees half of them. Time in a bubble passes
// only once the test blocks.
func settle() { time.Sleep(time.Nanosecond) }

// travel delays a response, and ends on a whole microsecond again.
func travel(d time.Duration) { time.Sleep(time.Until(time.Now().Truncate(time.Microsecond).Add(d))) }

func (m *model) Fetch(ctx context.Context, q FetchRequest) FetchResponse {
	settle()
	defer travel(roundTrip)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reads[q.Offset]++
	for timeout, waits := time.After(q.Wait), true; q.Offset == m.end && m.code == 0 && waits; {
		changed := m.changed
		m.mu.Unlock()
		select {
		case <-changed:
		case <-timeout:
			waits = false
		case <-ctx.Done():
			waits = false
		}
		settle()
		m.mu.Lock()
	}
	a := m.answer()
	if q.Offset < m.start || q.Offset > m.end {
		return FetchResponse{Code: codeOutOfRange}
	}
	i, _ := slices.BinarySearchFunc(m.batches, q.Offset+1, func(b stored, next int64) int { return int(b.next - next) })
	for _, b := range m.batches[i:] {
		if left := int(q.MaxBytes) - len(a.Records); a.Records != nil && len(b.bytes) > left {
			a.Records = append(a.Records, b.bytes[:max(left, 0)]...)
			break
		}
		a.Records, a.Next = append(a.Records, b.bytes...), b.next
	}
	return a
}

func (m *model) ListBounds(_ context.Context, _ int32, requests []watch.Request) (out []watch.Response) {
	settle()
	m.mu.Lock()
	defer travel(max(roundTrip, m.probeTakes))
	defer m.mu.Unlock()
	m.probes++
	for _, q := range requests {
		a := m.answer()
		if !q.Start {
			a.LogStart = -1
		}
		out = append(out, watch.Response{Code: a.Code, Epoch: a.Epoch, Start: a.LogStart, Stable: a.LastStable, High: a.High})
	}
	return out
}

func (m *model) Leader(log fetch.Log) (broker, epoch int32)        { return 0, m.LeaderEpoch(log) }
func (m *model) ResponseTime(fetch.Log) time.Duration              { return 0 }
func (m *model) Refresh(context.Context, []string)                 {}
func (m *model) CheckRead(context.Context, fetch.Log, int64) int16 { return 0 }

func (m *model) LeaderEpoch(fetch.Log) int32 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.knownEpoch
}

func (m *model) EpochEnd(_ context.Context, _ fetch.Log, batchEpoch int32) watch.EpochEnd {
	m.mu.Lock()
	defer m.mu.Unlock()
	return watch.EpochEnd{Epoch: m.epoch, BatchEpoch: batchEpoch, End: max(m.start, slices.Min(append(slices.Clone(m.epochs[batchEpoch+1:]), m.end)))}
}

// rig is a daemon's cache before a model, with a view of factor 4.
type rig struct {
	*model
	t     *testing.T
	cache *Cache
	view  *view.View
	cfg   Config
	lines *observer.ObservedLogs

	imageMu sync.Mutex
	image   *summary.Image
}

// run runs a test in a bubble.
func run(t *testing.T, cacheBytes int64, test func(r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		core, lines := observer.New(zap.WarnLevel)
		r := &rig{
			model: &model{changed: make(chan struct{}), reads: map[int64]int{}, epochs: []int64{0}, valueBytes: 100}, t: t, lines: lines, image: new(summary.Image),
			view: &view.View{Name: "v", ID: [16]byte{1}, Topic: "t", TopicID: [16]byte{2}, Partitions: 1, Factor: 4},
		}
		r.cfg = Config{Source: r.model, CacheBytes: cacheBytes, Log: zap.New(core), Replicated: func() *summary.Image {
			r.imageMu.Lock()
			defer r.imageMu.Unlock()
			return r.image
		}}
		r.open()
		defer func() {
			r.cache.Close()
			r.cfg.Watch.Close()
		}()
		test(r)
	})
}

// open starts a daemon that knows no log.
func (r *rig) open() {
	if r.cfg.Watch != nil {
		r.cfg.Watch.Close()
	}
	r.cfg.Watch = watch.New(r.model)
	r.cache = New(r.cfg)
}

func all(fetch.Log, fetch.Rule) bool { return true }

func (r *rig) publish() {
	require.NoError(r.t, r.cache.Publish(r.t.Context(), all, func(_ context.Context, updates []*summary.Summary) (err error) {
		r.imageMu.Lock()
		defer r.imageMu.Unlock()
		next, _ := r.image.With(updates, all)
		r.image, err = summary.Decode(summary.Append(nil, next))
		return err
	}))
}

// crash replaces the daemon by one that has only the replicated summaries.
func (r *rig) crash() {
	r.cache.Close()
	r.open()
}

func (r *rig) restart() {
	r.cache.Close()
	r.publish()
	r.open()
}

// key returns a key of a bucket.
func (r *rig) key(sub int32) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("key", i); r.view.RuleOf(0).Bucket([]byte(key), 0) == sub {
			return key
		}
	}
}

// produce writes n batches, each with a record for each of the buckets.
func (r *rig) produce(n int, subs ...int32) {
	keys := make([]string, len(subs))
	for i, sub := range subs {
		keys[i] = r.key(sub)
	}
	for range n {
		r.write(keys...)
	}
}

// response is the result of a part, decoded.
type response struct {
	Result
	bytes       []byte
	controlKey  []byte // of the last control record
	offsets     []int64
	next        int64 // the client's position afterwards
	markerEpoch int32
	took        time.Duration
}

const maxWait = 5 * time.Second

func (r *rig) part(partition int32, offset int64) Part {
	return Part{Topic: r.view.Name, Bucket: r.view.Bucket(partition), Partition: partition, Offset: offset, LeaderEpoch: -1, MaxBytes: 1 << 20}
}

func (r *rig) request(req Request, wait time.Duration) []response {
	if req.MaxBytes == 0 {
		req.MaxBytes = 50 << 20
	}
	req.MinBytes = max(req.MinBytes, 1)
	began, f := time.Now(), r.cache.Begin(req)
	defer f.Release()
	f.Await(r.t.Context(), began.Add(wait))
	out := make([]response, len(f.Parts))
	for i := range f.Parts {
		p := &f.Parts[i]
		out[i] = response{Result: p.Result, next: p.Offset, took: time.Since(began), bytes: bytes.Join(p.Records, nil)}
		for set := out[i].bytes; len(set) > 0; {
			var b kmsg.RecordBatch
			size := 12 + int(binary.BigEndian.Uint32(set[8:]))
			if err := b.ReadFrom(set[:size]); err != nil || uint32(b.CRC) != crc32.Checksum(set[21:size], castagnoli) {
				r.t.Fatalf("a damaged batch: %v", err)
			}
			if set = set[size:]; b.NumRecords == 0 || b.Attributes&0x20 != 0 {
				out[i].next, out[i].markerEpoch = b.FirstOffset+1, b.PartitionLeaderEpoch
			}
			for records := b.Records; len(records) > 0; {
				length, n := binary.Varint(records)
				var record kmsg.Record
				require.NoError(r.t, record.ReadFrom(records[:n+int(length)]))
				if offset := b.FirstOffset + int64(record.OffsetDelta); b.Attributes&0x20 != 0 {
					out[i].controlKey = record.Key
				} else if offset >= p.Offset {
					out[i].offsets, out[i].next = append(out[i].offsets, offset), offset+1
				}
				records = records[n+int(length):]
			}
		}
	}
	return out
}

// fetch is one fetch of a client without markers.
func (r *rig) fetch(partition int32, offset int64) response {
	return r.request(Request{Parts: []Part{r.part(partition, offset)}}, maxWait)[0]
}

// drain fetches until there is no record, and returns the offsets of all records and the last response.
func (r *rig) drain(partition int32, offset int64) (offsets []int64, last response) {
	for {
		if last = r.fetch(partition, offset); last.offsets == nil {
			return offsets, last
		}
		offsets, offset = append(offsets, last.offsets...), last.next
	}
}

func span(from, to int64) (offsets []int64) {
	for ; from < to; from++ {
		offsets = append(offsets, from)
	}
	return offsets
}

func (m *model) MayCompact(fetch.Log) bool { return !m.deleteOnly }

// size returns the bytes of the log.
func (m *model) size() (n uint64) {
	for _, b := range m.batches {
		n += uint64(len(b.bytes))
	}
	return n
}
