package feed

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap/zaptest"

	"github.com/coordinatord/coordinatord/internal/kafka/view"
)

const patience = time.Minute

// batch encodes records with these keys at consecutive offsets.
func batch(base int64, keys ...string) []byte {
	var records []byte
	for i, key := range keys {
		r := kmsg.Record{OffsetDelta: int32(i), Key: []byte(key), Value: make([]byte, 100)}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		records = r.AppendTo(records)
	}
	b := kmsg.RecordBatch{
		FirstOffset: base, Magic: 2, LastOffsetDelta: int32(len(keys) - 1), ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		NumRecords: int32(len(keys)), Records: records,
	}
	out := b.AppendTo(nil)
	binary.BigEndian.PutUint32(out[8:], uint32(len(out)-12))
	binary.BigEndian.PutUint32(out[17:], crc32.Checksum(out[21:], castagnoli))
	return out
}

// log is a Source with one partition of batches.
type log struct {
	mu      sync.Mutex
	batches [][]byte
	ends    []int64 // of the batches
	epoch   int32
	grown   chan struct{} // closed and replaced when there is more
	reads   map[int64]int // by offset
	perRead int           // batches
	code    int16
}

func newLog() *log { return &log{grown: make(chan struct{}), reads: map[int64]int{}, perRead: 1} }

func (l *log) end() int64 {
	if len(l.ends) == 0 {
		return 0
	}
	return l.ends[len(l.ends)-1]
}

func (l *log) write(keys ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	base := l.end()
	l.batches, l.ends = append(l.batches, batch(base, keys...)), append(l.ends, base+int64(len(keys)))
	close(l.grown)
	l.grown = make(chan struct{})
}

func (l *log) Fetch(ctx context.Context, q Question) Answer {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reads[q.Offset]++
	for q.Offset >= l.end() && l.code == 0 {
		grown := l.grown
		l.mu.Unlock()
		select {
		case <-grown:
		case <-ctx.Done():
			l.mu.Lock()
			return Answer{Code: 6}
		}
		l.mu.Lock()
	}
	a := Answer{Code: l.code, Epoch: l.epoch, High: l.end(), LastStable: l.end()}
	for i, end := range l.ends {
		if end > q.Offset && len(a.Records) < l.perRead*len(l.batches[i]) {
			a.Records = append(a.Records, l.batches[i]...)
		}
	}
	return a
}

func newFeeds(t *testing.T, source Source, cache int64) (*Feeds, *view.View) {
	f := New(Config{Source: source, CacheBytes: cache, Log: zaptest.NewLogger(t)})
	t.Cleanup(f.Close)
	return f, &view.View{Name: "v", ID: [16]byte{1}, Topic: "t", TopicID: [16]byte{2}, Partitions: 1, Factor: 4}
}

// keyIn returns a key of a sub-index.
func keyIn(v *view.View, sub int32) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("key", i); view.Sub([]byte(key), 0, v.Partitions, v.Factor) == sub {
			return key
		}
	}
}

// await takes until there are records or an error.
func await(t *testing.T, f *Feed, sub int32, offset int64) Taken {
	t.Helper()
	news := make(chan struct{}, 1)
	timeout := time.After(patience)
	for {
		got := f.Take(sub, offset, 1<<20, news)
		if len(got.Records) > 0 || got.Code != 0 {
			return got
		}
		require.True(t, got.Pending)
		select {
		case <-news:
		case <-timeout:
			require.FailNow(t, "no news")
		}
	}
}

func count(t *testing.T, got *Taken) (n int) {
	t.Helper()
	defer got.Release()
	for r := (kbin.Reader{Src: bytes.Join(got.Records, nil)}); len(r.Src) > 0; {
		var b kmsg.RecordBatch
		size := 12 + int(binary.BigEndian.Uint32(r.Src[8:]))
		require.NoError(t, b.ReadFrom(r.Span(size)))
		n += int(b.NumRecords)
	}
	return n
}

func TestALogIsReadOnceForAll(t *testing.T) {
	l := newLog()
	feeds, v := newFeeds(t, l, 0)
	keys := []string{keyIn(v, 0), keyIn(v, 1), keyIn(v, 2), keyIn(v, 3)}
	for range 50 {
		l.write(keys...)
	}
	feed := feeds.Of(v, 0, false)
	var wg sync.WaitGroup
	for sub := range int32(4) {
		wg.Go(func() {
			offset, n := int64(0), 0
			for n < 50 {
				got := await(t, feed, sub, offset)
				n += count(t, &got)
				offset = got.After
			}
		})
	}
	wg.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	for offset, n := range l.reads {
		require.Equal(t, 1, n, "offset %d", offset)
	}
}

func TestWhoWaitsAtTheEndIsToldOfNews(t *testing.T) {
	l := newLog()
	feeds, v := newFeeds(t, l, 0)
	l.write(keyIn(v, 1))
	feed := feeds.Of(v, 0, false)
	got := await(t, feed, 1, 0)
	require.Equal(t, int64(1), got.After)
	news := make(chan struct{}, 1)
	require.True(t, feed.Take(1, 1, 1<<20, news).Pending)
	l.write(keyIn(v, 2), keyIn(v, 3)) // others' records
	<-news
	got = feed.Take(1, 1, 1<<20, news)
	require.Empty(t, got.Records)
	require.Equal(t, int64(1), got.After)
	require.Equal(t, int64(3), got.Reached, "nothing lies between")
	require.Equal(t, Seen{To: 3}, feeds.Cached(v, 1, 1))
	l.write(keyIn(v, 1))
	require.Equal(t, int64(4), await(t, feed, 1, 1).After)
}

func TestMemoryIsBounded(t *testing.T) {
	l := newLog()
	const cache = 4 * grain
	feeds, v := newFeeds(t, l, cache)
	for range 400 {
		l.write(keyIn(v, 0), keyIn(v, 0), keyIn(v, 1))
	}
	feed := feeds.Of(v, 0, false)
	for sub := range int32(2) {
		for offset := int64(0); offset < 1199; {
			got := await(t, feed, sub, offset)
			got.Release()
			require.Greater(t, got.After, offset)
			offset = got.Reached
			require.LessOrEqual(t, feeds.Stats().Held, int64(cache))
		}
	}
}

// TestANewLeaderMayHaveAnotherLog: what was kept of the old one's is not trusted.
func TestANewLeaderMayHaveAnotherLog(t *testing.T) {
	l := newLog()
	feeds, v := newFeeds(t, l, 0)
	l.write(keyIn(v, 0))
	l.write(keyIn(v, 1))
	feed := feeds.Of(v, 0, false)
	require.Equal(t, int64(2), await(t, feed, 1, 0).After)
	l.mu.Lock()
	l.epoch++
	l.batches, l.ends = l.batches[:1], l.ends[:1]
	l.mu.Unlock()
	l.write(keyIn(v, 0)) // in the place of the record that was lost
	l.write(keyIn(v, 0))
	require.Equal(t, int64(3), await(t, feed, 0, 2).After)
	require.Equal(t, int64(3), await(t, feed, 0, 1).After)
}

func TestErrorsAreTold(t *testing.T) {
	l := newLog()
	feeds, v := newFeeds(t, l, 0)
	l.code = 1
	require.Equal(t, int16(1), await(t, feeds.Of(v, 0, false), 0, 77).Code)
	l.mu.Lock()
	l.code = 0
	l.mu.Unlock()
	l.write(keyIn(v, 0))
	require.Eventually(t, func() bool {
		return len(feeds.Of(v, 0, false).Take(0, 0, 1<<20, make(chan struct{}, 1)).Records) > 0
	}, patience, time.Millisecond)

	bad := newLog()
	feeds, _ = newFeeds(t, bad, 0)
	bad.write(keyIn(v, 0))
	bad.write(keyIn(v, 0))
	bad.batches[1][70]++ // breaks the checksum
	bad.perRead = 2
	got := await(t, feeds.Of(v, 0, false), 0, 0)
	require.Equal(t, int64(1), got.After, "what comes before it is served")
	require.Equal(t, codeCorruptMessage, await(t, feeds.Of(v, 0, false), 0, 1).Code)
	require.Positive(t, codeUnsupportedFormat)
}
