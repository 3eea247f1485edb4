package cache

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// spill gives the rig's cache a spill file.
func (r *rig) spill(limit int64) *Spill {
	s, err := OpenSpill(r.t.TempDir(), limit)
	require.NoError(r.t, err)
	r.t.Cleanup(func() { _ = s.Close() })
	r.cfg.Spill = s
	r.crash()
	return s
}

func TestSpillFileIsPrivateAndEmptiedAtStart(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{SpillFile, "other"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("old"), 0o644))
	}
	s, err := OpenSpill(dir, 1<<20)
	require.NoError(t, err)
	defer s.Close()
	info, err := os.Stat(filepath.Join(dir, SpillFile))
	require.NoError(t, err)
	require.Equal(t, []any{os.FileMode(0o600), int64(0)}, []any{info.Mode(), info.Size()})
	require.FileExists(t, filepath.Join(dir, "other"))
	_, err = OpenSpill(dir, 1<<20)
	require.ErrorContains(t, err, "another daemon uses it")
}

// TestSpillFileUnderFaults: whatever happens to the file, the slow reader gets the records of the present log.
func TestSpillFileUnderFaults(t *testing.T) {
	const limit = 4 << 20
	for name, tt := range map[string]struct {
		before, between func(r *rig, s *Spill)
		again           bool // Kafka is read again
		records         int
	}{
		"none":               {records: 200},
		"not compacted":      {records: 200, before: func(r *rig, _ *Spill) { r.deleteOnly = true }, between: idle},
		"perhaps compacted":  {records: 200, again: true, between: idle},
		"full":               {records: 200, again: true, before: func(_ *rig, s *Spill) { s.blocks.limit = 20 }},
		"cannot be written":  {records: 200, again: true, before: func(_ *rig, s *Spill) { s.file.Close() }},
		"cut short":          {records: 200, again: true, between: func(_ *rig, s *Spill) { s.file.Truncate(10_000) }},
		"overwritten":        {records: 200, again: true, between: func(_ *rig, s *Spill) { s.file.WriteAt([]byte("damage"), 5000) }},
		"the log is shorter": {records: 50, between: func(r *rig, _ *Spill) { r.elect(100); time.Sleep(MaxStale) }, again: true},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 512<<10, func(r *rig) {
				s := r.spill(limit)
				if tt.before != nil {
					tt.before(r, s)
				}
				r.valueBytes = 8000
				r.produce(200, 0, 1)
				first := r.fetch(1, 0)
				fast, _ := r.drain(0, 0)
				require.Len(r.t, fast, 200)
				read := r.cache.Stats().Read
				if tt.between != nil {
					tt.between(r, s)
				}
				slow, _ := r.drain(1, first.next)
				require.Len(r.t, append(first.offsets, slow...), tt.records)
				stats := r.cache.Stats()
				require.Equal(r.t, tt.again, stats.Read > read)
				require.Equal(r.t, stats.SpillErrors > 0, r.lines.FilterMessageSnippet("the spill file").Len() == 1)

				time.Sleep(time.Hour)
				require.Zero(r.t, r.cache.Stats().Held+r.cache.Stats().SpillHeld)
				info, err := os.Stat(s.file.Name())
				require.NoError(r.t, err)
				require.Zero(r.t, info.Size())
			})
		})
	}
}

func idle(*rig, *Spill) { time.Sleep(MaxAge + 10*time.Second) }

// Two segments do not fit into memory together, and their fetch waits for the end of the log. In a busy loop, time would stand still.
func TestSegmentsThatEvictEachOther(t *testing.T) {
	run(t, 128<<10, func(r *rig) {
		r.spill(1 << 20)
		r.valueBytes = 100 << 10
		both := func() []Part { return []Part{r.part(0, 0), r.part(1, 0)} }
		r.request(Request{Parts: both(), Reader: 1}, 0) // it stays at offset 0
		r.change(func() { r.probeTakes = 100 * roundTrip })
		r.produce(1, 0)
		time.Sleep(10 * roundTrip)
		r.produce(1, 1)
		time.Sleep(10 * roundTrip)
		r.request(Request{Parts: both()[1:], Reader: 2}, maxWait)
		require.Positive(t, r.cache.Stats().SpillWritten)
		got := r.request(Request{Parts: both(), Reader: 3}, maxWait)
		require.NotEmpty(t, append(got[0].offsets, got[1].offsets...))
	})
}

// The same for a fetch that has waited for fetch.min.bytes, while a response to a slow client took the memory of one segment.
func TestSegmentsThatEvictEachOtherAtTheDeadline(t *testing.T) {
	run(t, 256<<10, func(r *rig) {
		r.spill(1 << 20)
		r.valueBytes = 100 << 10
		r.produce(1, 0, 1)
		done := make(chan []response)
		go func() {
			done <- r.request(Request{Parts: []Part{r.part(0, 0), r.part(1, 0)}, MinBytes: 1 << 20, Reader: 1}, maxWait)
		}()
		time.Sleep(10 * roundTrip)
		r.produce(1, 2)
		slow := r.cache.Begin(Request{Parts: []Part{r.part(2, 2)}, MinBytes: 1, MaxBytes: 1 << 20, Reader: 2})
		defer slow.Release()
		slow.Await(r.t.Context(), time.Now().Add(maxWait))
		require.Positive(t, r.cache.Stats().SpillWritten)
		got := <-done
		require.Equal(t, [][]int64{{0}, {1}}, [][]int64{got[0].offsets, got[1].offsets})
	})
}

// A reader's offset lies behind the last record of a segment, and the next segment does not fit into memory beside it.
func TestASpilledSegmentWithoutFurtherRecordsStaysSpilled(t *testing.T) {
	run(t, 128<<10, func(r *rig) {
		r.spill(1 << 20)
		r.request(Request{Parts: []Part{r.part(0, 0)}, Reader: 1}, 0) // it stays at offset 0
		r.valueBytes = 100 << 10
		for offset := int64(0); offset < 4; offset += 2 {
			r.produce(1, 0, 1)
			r.request(Request{Parts: []Part{r.part(0, offset)}, Reader: 2}, maxWait)
		}
		require.Positive(t, r.cache.Stats().SpillWritten)
		for _, l := range r.cache.logs {
			l.mu.Lock()
			l.buckets[0].empty = emptyRanges{} // as after many later reads
			l.mu.Unlock()
		}
		got := r.request(Request{Parts: []Part{r.part(0, 1)}, Reader: 3}, maxWait)
		require.Equal(t, []int64{2}, got[0].offsets)
	})
}

// A response to a slow client holds all memory. One task restores several segments, of which the fetch waits for the first.
func TestRestoredSegmentsDoNotEvictEachOther(t *testing.T) {
	run(t, 128<<10, func(r *rig) {
		r.spill(1 << 20)
		r.request(Request{Parts: []Part{r.part(0, 0)}, Reader: 1}, 0) // it stays at offset 0
		for offset := range int64(3) {
			r.produce(1, 0)
			r.request(Request{Parts: []Part{r.part(0, offset)}, Reader: 2}, maxWait)
		}
		r.valueBytes = 200 << 10
		r.produce(1, 1)
		slow := r.cache.Begin(Request{Parts: []Part{r.part(1, 3)}, MinBytes: 1, MaxBytes: 1 << 20, Reader: 3})
		defer slow.Release()
		slow.Await(r.t.Context(), time.Now().Add(maxWait))
		require.Positive(t, r.cache.Stats().SpillWritten)
		got := r.request(Request{Parts: []Part{r.part(0, 0)}, Reader: 4}, maxWait)
		require.Equal(t, []int64{0, 1, 2}, got[0].offsets)
	})
}
