package lag

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"sort"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	topicName, viewName = "orders", "orders.x8"
	factor              = 8
)

var topicID, viewID = [16]byte{1}, [16]byte{2}

// model is a Kafka with one topic, all of whose partitions have the same log, and a view of it.
type model struct {
	partitions int32
	valueBytes int
	batches    []modelBatch
	start, end int64
	stable     int64 // 0: the end
	epoch      int32
	compacted  bool
	stamp      func() int64 // the timestamp of a new batch

	missing                       bool // the topic
	metadataErr, listErr, viewErr error
	trouble                       error
	fetchDelay                    time.Duration // of Fetch alone
	fetchCode                     int16
	delay                         time.Duration // of each response
	measured                      bool          // the delay is known as a response time
	dead                          bool          // the broker of partition 1 does not respond

	answer     readers.Answer // for each group
	emptyUntil int64          // the cursor loop knows that no cursor has a record below it

	mu                    sync.Mutex
	lists, fetches, bytes int
}

type modelBatch struct {
	first, next int64
	records     []modelRecord
	aborted     bool // it is followed by its marker
	encoded     []byte
}

type modelRecord struct {
	offset int64
	key    []byte
	time   time.Time
}

func newModel() *model {
	return &model{partitions: 1, valueBytes: 20, stamp: func() int64 { return time.Now().UnixMilli() }}
}

func evenKeys(offset int64) []byte { return fmt.Append(nil, "k", offset) }
func oneKey(int64) []byte          { return []byte("hot") }

// write appends n offsets in batches. Compaction has removed those for which key returns an empty key.
func (m *model) write(n, perBatch int, key func(offset int64) []byte) {
	for ; n > 0; n -= perBatch {
		m.appendBatch(min(n, perBatch), key, 0)
	}
}

// transaction appends n records and their marker.
func (m *model) transaction(n int, commit bool) {
	const transactional, control = 0x10, 0x20
	m.appendBatch(n, evenKeys, transactional)
	m.batches[len(m.batches)-1].aborted = !commit
	marker := []byte{0, 0, 0, 0}
	if commit {
		marker[3] = 1
	}
	m.appendBatch(1, func(int64) []byte { return marker }, transactional|control)
	m.batches[len(m.batches)-1].records = nil
}

func (m *model) appendBatch(n int, key func(int64) []byte, attributes int16) {
	now, value := time.Now(), make([]byte, m.valueBytes)
	b := modelBatch{first: m.end, next: m.end + int64(n)}
	out := kmsg.RecordBatch{
		FirstOffset: m.end, Magic: 2, Attributes: attributes, LastOffsetDelta: int32(n - 1), FirstTimestamp: m.stamp(), MaxTimestamp: m.stamp(), ProducerID: 7,
	}
	var body []byte
	for ; m.end < b.next; m.end++ {
		k := key(m.end)
		if k != nil && len(k) == 0 {
			continue
		}
		body = (&kmsg.Record{OffsetDelta: int32(m.end - b.first), Key: k, Value: value}).AppendTo(body[:0])[1:] // without its length
		out.Records = append(binary.AppendVarint(out.Records, int64(len(body))), body...)
		b.records = append(b.records, modelRecord{m.end, k, now})
	}
	out.NumRecords, out.Length = int32(len(b.records)), int32(49+len(out.Records))
	b.encoded = out.AppendTo(nil)
	binary.BigEndian.PutUint32(b.encoded[17:], crc32.Checksum(b.encoded[21:], crc32.MakeTable(crc32.Castagnoli)))
	m.batches = append(m.batches, b)
}

// truth counts the committed records that a reader of the first partition has not processed.
func (m *model) truth(r reader) (n int64) {
	for _, b := range m.batches {
		for _, record := range b.records {
			if !b.aborted && record.offset >= max(m.start, r.offsets[r.share(record)]) {
				n++
			}
		}
	}
	return n
}

// reader is a group that divides the first partition into shares, each with its own offset.
type reader struct {
	kind    string // topic, view or ranges
	offsets [factor]int64
}

var kinds = []string{"topic", "view", "ranges"}

func readerAt(kind string, offset int64) (r reader) {
	r.kind = kind
	for i := range r.offsets {
		r.offsets[i] = offset
	}
	return r
}

const slotsPerRange = (math.MaxUint32 + 1) / factor

func (r reader) share(record modelRecord) int {
	switch r.kind {
	case "view":
		return int(fetch.Rule{Partitions: 1, Factor: factor}.Bucket(record.key, record.offset))
	case "ranges":
		return int(keyrange.Slot(record.key, record.offset) / slotsPerRange)
	}
	return 0
}

func (r reader) group() Group {
	t := Topic{Name: topicName, Positions: []Position{{ID: topicID, Steps: []Step{{0, r.offsets[0]}}}}}
	switch r.kind {
	case "view":
		t = Topic{Name: viewName}
		for i, offset := range r.offsets {
			t.Positions = append(t.Positions, Position{viewID, int32(i), []Step{{0, offset}}})
		}
	case "ranges":
		for i := 1; i < factor; i++ {
			t.Positions[0].Steps = append(t.Positions[0].Steps, Step{uint32(i * slotsPerRange), r.offsets[i]})
		}
	}
	return Group{Name: r.kind, Topics: []Topic{t}}
}

func (m *model) LookupName(name string) ([16]byte, int32, bool) {
	if name == viewName {
		return viewID, m.partitions * factor, true
	}
	if name != topicName || m.missing {
		return [16]byte{}, 0, false
	}
	return topicID, m.partitions, true
}

func (m *model) RefreshTopics(context.Context, []string, [][16]byte) error { return m.metadataErr }
func (m *model) ViewState(*view.View) error                                { return m.viewErr }
func (m *model) Trouble(fetch.Log) error                                   { return m.trouble }
func (m *model) MayCompact(fetch.Log) bool                                 { return m.compacted }

func (m *model) Views() *view.Image {
	return &view.Image{Views: []view.View{{Name: viewName, ID: viewID, Topic: topicName, TopicID: topicID, Partitions: m.partitions, Factor: factor}}}
}

func (m *model) lastStable() int64 {
	if m.stable > 0 {
		return m.stable
	}
	return m.end
}

func (m *model) meter(t testing.TB) *Meter {
	w := watch.New(modelBrokers{model: m})
	t.Cleanup(w.Close)
	return NewMeter(Config{
		Directory: m, Source: m, Watch: w,
		Known: func(searches []fetch.Search) (all []fetch.NextRecord) {
			for _, c := range searches[0].Cursors {
				all = append(all, fetch.NextRecord{Offset: max(c.From, m.emptyUntil)})
			}
			return all
		},
		Readers: func(_ context.Context, questions []readers.Question) (answers []readers.Answer) {
			for _, q := range questions {
				a := readers.Answer{Uncommitted: m.answer.Uncommitted, Positions: map[int32]readers.Position{}}
				for _, p := range q.Partitions {
					a.Positions[p] = m.answer.Positions[0]
				}
				answers = append(answers, a)
			}
			return answers
		},
	})
}

func (m *model) Patience(base time.Duration) time.Duration {
	return base + 4*modelBrokers{model: m}.ResponseTime(fetch.Log{})
}

// modelBrokers has the part of a watch.Kafka that bounds need.
type modelBrokers struct {
	watch.Kafka
	*model
}

func (modelBrokers) Refresh(context.Context, []string) {}

func (m modelBrokers) ResponseTime(fetch.Log) time.Duration {
	if m.measured {
		return m.delay
	}
	return 0
}

func (m modelBrokers) Leader(log fetch.Log) (broker, epoch int32) {
	if m.dead && log.Partition == 1 {
		return 1, m.epoch
	}
	return 0, m.epoch
}

func (m modelBrokers) ListBounds(ctx context.Context, broker int32, requests []watch.Request) []watch.Response {
	if broker == 1 {
		<-ctx.Done()
	}
	time.Sleep(m.delay)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lists++
	out := make([]watch.Response, len(requests))
	for i, q := range requests {
		out[i] = watch.Response{Epoch: m.epoch, Start: -1, Stable: -1, High: m.end}
		if q.Start {
			out[i].Start = m.start
		}
		if q.Stable {
			out[i].Stable = m.lastStable()
		}
		if m.listErr != nil {
			out[i].Code = kerr.NotLeaderForPartition.Code
		}
	}
	return out
}

func (m *model) Fetch(ctx context.Context, q cache.FetchRequest) cache.FetchResponse {
	if delay := m.delay + m.fetchDelay; delay > 0 && !await.Sleep(ctx, delay) {
		return cache.FetchResponse{Code: kerr.NotLeaderForPartition.Code}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fetches++
	if q.Offset < m.start || q.Offset >= m.lastStable() {
		panic(fmt.Sprint("a read outside of the log, at ", q.Offset))
	}
	r := cache.FetchResponse{Code: m.fetchCode, Epoch: m.epoch}
	for _, b := range m.batches[sort.Search(len(m.batches), func(i int) bool { return m.batches[i].next > q.Offset }):] {
		if r.Code != 0 || b.first >= m.lastStable() || len(r.Records) > 0 && len(r.Records)+len(b.encoded) > int(q.MaxBytes) {
			break
		}
		if r.Records = append(r.Records, b.encoded...); b.aborted {
			r.Aborted = append(r.Aborted, split.Aborted{ProducerID: 7, FirstOffset: b.first})
		}
	}
	m.bytes += len(r.Records)
	return r
}
