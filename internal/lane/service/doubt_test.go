package service

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/lane"
)

type fakeReplica struct {
	leader, caughtUp bool
	inKafka          int32
	saved            []topicCount
}

func (r *fakeReplica) hasLeader() bool              { return r.leader }
func (r *fakeReplica) catchUp(context.Context) bool { return r.caughtUp }
func (*fakeReplica) storedCounts(d *lane.Doubt)     { d.Know("stored", [16]byte{1}, 120) }

func (r *fakeReplica) saveCounts(counts []topicCount) { r.saved = counts }
func (r *fakeReplica) loadCounts() []topicCount       { return r.saved }
func (*fakeReplica) loadChallenges() *lane.Tables     { return nil }

func (r *fakeReplica) countsInKafka(context.Context) ([]topicCount, bool) {
	return []topicCount{{"t", [16]byte{2}, r.inKafka}}, true
}

func TestADaemonDoubtsNewPartitionsUntilItHasCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &fakeReplica{inKafka: 150}
		d, counted := newDoubter(r), true
		run := func(period time.Duration) {
			for range period / doubtInterval {
				counted = d.check(t.Context(), counted)
				time.Sleep(doubtInterval)
			}
		}
		requireServed := func(topic string, count int32) {
			t.Helper()
			require.False(t, d.Doubt().Covers(topic, [16]byte{}, nil, count-1))
			require.True(t, d.Doubt().Covers(topic, [16]byte{}, nil, count))
		}
		run(time.Minute)
		requireServed("stored", 120)
		requireServed("t", 100) // it may have grown while the daemon was down

		r.leader, r.caughtUp = true, true
		run(time.Second)
		r.leader, r.caughtUp = false, false
		run(2 * time.Second)
		require.Nil(t, d.Doubt(), "an election")
		r.inKafka = 700
		run(time.Minute)
		requireServed("t", 150)
		require.False(t, d.Doubt().Covers("", [16]byte{2}, nil, 149))
		require.True(t, d.Doubt().Covers("t", [16]byte{}, &lane.Table{First: 100}, 149), "a hidden partition")

		r.leader = true
		run(time.Minute)
		requireServed("t", 150)
		r.caughtUp = true
		run(time.Second)
		require.Nil(t, d.Doubt())

		r.caughtUp = false
		time.Sleep(time.Minute) // frozen
		requireServed("t", 100)
		run(time.Second)
		requireServed("t", 150)
		requireServed("stored", 120)

		r.caughtUp = true
		run(time.Second)
		require.True(t, d.recount(t.Context()))
		r.leader, r.inKafka = false, 900
		d = newDoubter(r) // restarted without a quorum
		require.False(t, d.recount(t.Context()))
		run(time.Minute)
		requireServed("t", 700)
	})
}

func TestPartitionCountsOutliveARestart(t *testing.T) {
	r := ownReplica{cfg: &Config{Logger: zap.NewNop(), DataDir: t.TempDir()}}
	r.cfg.SaveFile = func(name string, data []byte) {
		require.NoError(t, os.WriteFile(filepath.Join(r.cfg.DataDir, name), data, 0o600))
	}
	require.Empty(t, r.loadCounts())
	counts := []topicCount{{"t", [16]byte{2}, 150}}
	r.saveCounts(counts)
	require.Equal(t, counts, r.loadCounts())
	const topics = `"topics":[{"topic":"t","id":[2,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0],"partitions":150}]}`
	for text, want := range map[string][]topicCount{`{"version":1,` + topics: counts, `{"version":2,` + topics: nil, `{"version":1,`: nil} {
		r.cfg.SaveFile(countsFile, []byte(text))
		require.Equal(t, want, r.loadCounts(), text)
	}
}
