package raftstore

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/bubble"
)

const (
	largeValues    = 20
	largeValueSize = 100_000 // that of a group with 10,000 offsets
)

// openLarge opens a store whose materialised copy is large and up to date, and is due every second.
func openLarge(t *testing.T, cfg Config) (*Store, *model) {
	t.Helper()
	cfg.WriteBehind = time.Second
	s, m := open(t, cfg)
	for i := range largeValues {
		m.mustDo(t, s, fmt.Sprintf("group-%d=%s", i, strings.Repeat("v", largeValueSize)))
	}
	passTime(time.Second)
	require.Equal(t, m.index, s.Status().Materialised)
	return s, m
}

func passTime(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// touch commits a small command that changes a large value, as a commit of one partition changes its group.
func (m *model) touch(t *testing.T, s *Store, i int) uint64 {
	t.Helper()
	index := m.mustDo(t, s, fmt.Sprintf("offset=%d", i))
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dirty[fmt.Sprintf("group-%d", i%largeValues)] = true
	return index
}

func TestSmallCommandsDoNotRewriteLargeValues(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cfg, seen := testConfig(t, t.TempDir()), &observed{}
		cfg.Observer = seen
		s, m := openLarge(t, cfg)
		changesBefore, logBefore := seen.materialised.Load(), s.files.log.bytes.Load()
		for i := range 100 {
			m.touch(t, s, i)
			passTime(200 * time.Millisecond)
		}
		written, logged := uint64(seen.materialised.Load()-changesBefore)*largeValueSize, s.files.log.bytes.Load()-logBefore
		require.LessOrEqual(t, written, 20*logged)

		shut(t, s, m)
		require.Equal(t, m.index, s.materials.index.Load(), "an orderly stop writes everything")
		want := m.state()
		_, m = open(t, cfg)
		require.Equal(t, want, m.state())
		require.Zero(t, m.batches, "nothing is replayed")
	})
}

// TestCopyLagsByAQuarterOfItsSize bounds the log that a restart replays.
func TestCopyLagsByAQuarterOfItsSize(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, m := openLarge(t, testConfig(t, t.TempDir()))
		const commandSize = 50_000
		copies := map[uint64]bool{}
		for range 40 {
			index := m.mustDo(t, s, "k="+strings.Repeat("v", commandSize))
			passTime(time.Second)
			copied := s.Status().Materialised
			require.LessOrEqual(t, (index-copied)*commandSize, uint64(largeValues*largeValueSize*3/2/4), "with room for bbolt's free pages")
			copies[copied] = true
		}
		require.LessOrEqual(t, len(copies), 6)
	})
}

func TestIdleCopyCatchesUp(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, m := openLarge(t, testConfig(t, t.TempDir()))
		passTime(5 * time.Minute) // time without changes does not pay for a write
		index := m.touch(t, s, 0)
		passTime(10 * time.Second)
		require.Less(t, s.Status().Materialised, index)
		passTime(5 * time.Minute)
		require.Equal(t, index, s.Status().Materialised)
	})
}

// TestSnapshotIncludesDeferredChanges: the log is truncated behind a snapshot, which is made of the copy.
func TestSnapshotIncludesDeferredChanges(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, m := openLarge(t, testConfig(t, t.TempDir()))
		index := m.touch(t, s, 0)
		passTime(2 * time.Second)
		require.NoError(t, s.raft.Snapshot().Error())
		require.Equal(t, index, s.Status().Snapshot)
		require.Equal(t, index, s.Status().Materialised)
	})
}

func TestRemovedCopyIsNoticedWhileWritesAreDeferred(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cfg, fatal := testConfig(t, t.TempDir()), make(chan error, 1)
		cfg.Fatal = func(err error) { fatal <- err }
		s, m := openLarge(t, cfg)
		require.NoError(t, os.Remove(s.files.statePath()))
		m.touch(t, s, 0)
		passTime(time.Second)
		require.Len(t, fatal, 1)
		require.ErrorContains(t, <-fatal, "state.db")
	})
}

func TestMaterialiseDoesNotWaitForTheLogToGrow(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, m := openLarge(t, testConfig(t, t.TempDir()))
		index := m.touch(t, s, 0)
		require.Less(t, s.Status().Materialised, index)
		require.NoError(t, s.Materialise(t.Context()))
		require.Equal(t, index, s.Status().Materialised)
	})
}
