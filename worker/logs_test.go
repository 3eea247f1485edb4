package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

// awaitKeys waits until a record of each key in partition 0 was processed.
func (r *runs) awaitKeys(t *testing.T, keys ...string) {
	t.Helper()
	require.Eventually(t, func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return !slices.ContainsFunc(keys, func(k string) bool { return r.ends["t/0/"+k] == nil })
	}, time.Minute, 10*time.Millisecond, "records are missing")
}

func recreate(t *testing.T, bootstrap, topic string) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(bootstrap))
	require.NoError(t, err)
	defer cl.Close()
	_, err = kadm.NewClient(cl).DeleteTopic(t.Context(), topic)
	require.NoError(t, err)
	_, err = kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, nil, topic)
	require.NoError(t, err)
}

// The worker is at offset 20 in epoch 1, which began at offset 4. The coordinator does not notice the change.
func TestAChangedLogIsReadFromWhereItDiffers(t *testing.T) {
	t.Parallel()
	all := keysIn(firstQuarter, 50)
	for name, c := range map[string]struct {
		kept, added int
		epoch       int32
		stopped     bool // the log changes before the grant
		late        bool // the records are added during the first lookup, which fails
		from        int
	}{
		"shrunken":                   {kept: 8, added: 5, epoch: 1, from: 4},
		"shrunken before the grant":  {kept: 8, added: 5, epoch: 1, stopped: true, from: 4},
		"regrown during the lookup":  {kept: 8, added: 30, epoch: 1, late: true, from: 4},
		"unclean election":           {kept: 8, added: 5, epoch: 2, from: 8},
		"regrown before the grant":   {kept: 8, added: 30, epoch: 2, stopped: true, from: 8},
		"clean election, then grant": {kept: 20, added: 5, epoch: 2, stopped: true, from: 20},
	} {
		for _, filtered := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/filtered=%t", name, filtered), func(t *testing.T) {
				t.Parallel()
				s, log := newFilteringScript(t, 1), newRuns()
				s.append(0, 0, all[:4]...)
				s.append(0, 1, all[4:20]...)
				for range c.epoch {
					s.cluster.ShufflePartitionLeaders()
				}
				cfg := s.config(log, "a")
				cfg.DisableFilteredFetch = !filtered
				grant := assigned(firstQuarter, 0, 10, 19)
				grant.Steps[0].Position.LeaderEpoch = 1
				if c.stopped {
					grant.Steps[0].Position.Offset = 20
				}
				s.give(part("t", 0, 10, []string{"a"}, grant))
				if !c.stopped {
					start(t, cfg)
					s.low(20)
				}
				added := all[20 : 20+c.added]
				grow := func() int16 {
					for _, k := range added {
						s.logs[0] = append(s.logs[0], loggedRecord{k, c.epoch})
					}
					s.onList = nil
					return kerr.UnknownServerError.Code
				}
				s.change(func() {
					s.logs[0], s.onList = s.logs[0][:c.kept], grow
					if !c.late {
						grow()
					}
				})
				if c.stopped {
					start(t, cfg)
				}
				log.awaitKeys(t, added...)
				s.await("the new end is committed", func() bool {
					return slices.ContainsFunc(s.commits, func(seen seenCommit) bool { return seen.offset == int64(c.kept+c.added) })
				})
				log.mu.Lock()
				defer log.mu.Unlock()
				for _, run := range log.all {
					require.GreaterOrEqual(t, run.Offset, int64(c.from), "an unchanged record is repeated")
				}
			})
		}
	}
}

func TestARecreatedTopicIsReadFromItsStart(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"filtered", "unfiltered", "plain"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			var d *dev
			log, all := newRuns(), keysIn(keyrange.Whole(), 60)
			if mode == "plain" {
				d = bare(t, 1)
				cfg := d.config("g", log, "a")
				cfg.Fallback = ConsumePlain
				start(t, cfg)
			} else {
				d = newDev(t, "t:1")
				for _, id := range []string{"a", "b"} {
					cfg := d.config("g", log, id)
					cfg.DisableFilteredFetch = mode == "unfiltered"
					start(t, cfg).has(t, 1)
				}
			}
			d.produce("t", 0, all[:20]...)
			d.committed("g", "t", 0, 20)
			recreate(t, d.bootstrap, "t")
			d.cl.PurgeTopicsFromClient("t")
			d.produce("t", 0, all[20:]...)
			log.awaitKeys(t, all...)
			d.committed("g", "t", 0, 40)
		})
	}
}

func TestARecreatedTopicIsNotReadAtTheOldPosition(t *testing.T) {
	t.Parallel()
	s, log := newScript(t, 1, "t"), newRuns()
	s.produce("t", 0, "old", "old")
	s.give(part("t", 0, 10, []string{"a"}, assigned(keyrange.Whole(), 0, 10, 0)))
	c := start(t, s.config(log, "a"))
	s.low(2)
	recreate(t, s.cluster.ListenAddrs()[0], "t")
	s.produce("t", 0, "new", "new", "new", "new")
	s.low(4)
	require.NoError(t, c.stop())
	require.Equal(t, []int64{0, 1, 2, 3}, log.ends["t/0/new"])
	s.await("a join without the old lease", func() bool { return len(s.joins) > 1 && len(s.joins[1].Held) == 0 })
}

func TestARecreatedDeadLetterTopicIsWritten(t *testing.T) {
	t.Parallel()
	s := newScript(t, 1, "t", "dead")
	s.give(part("t", 0, 10, []string{"a"}, assigned(keyrange.Whole(), 0, 10, 0)))
	cfg := s.config(newRuns(), "a")
	cfg.DeadLetterTopic, cfg.Backoff = "dead", nil
	cfg.Options = []kgo.Opt{kgo.MetadataMinAge(50 * time.Millisecond)}
	cfg.Handler = func(context.Context, *kgo.Record) error { return Permanent(errors.New("bad")) }
	start(t, cfg)
	s.produce("t", 0, "a")
	s.low(1)
	recreate(t, s.cluster.ListenAddrs()[0], "dead")
	s.produce("t", 0, "a")
	s.low(2)
}

// A broker responds at once if one partition fails, however idle the others are. A slow machine only lengthens the pauses.
func TestFetchErrorsAreRetriedAfterAPause(t *testing.T) {
	t.Parallel()
	for _, failure := range []*kerr.Error{kerr.TopicAuthorizationFailed, kerr.UnknownTopicID, kerr.KafkaStorageError, kerr.OffsetOutOfRange} {
		t.Run(failure.Message, func(t *testing.T) {
			t.Parallel()
			s, log := newFilteringScript(t, 2), newRuns()
			s.change(func() { s.failure = failure.Code })
			a := part("t", 0, 10, []string{"a"}, assigned(keyrange.Whole(), 0, 10, 0))
			a.Topics[0].Partitions = append(a.Topics[0].Partitions, krframe.AssignedPartition{Partition: 1, Ranges: a.Topics[0].Partitions[0].Ranges})
			s.give(a)
			start(t, s.config(log, "a"))
			s.await("eight fetches have failed", func() bool { return len(s.failed) >= 8 })
			s.append(1, 0, "other")
			log.await(t, 1)
			s.change(func() {
				require.Greater(t, s.failed[7].Sub(s.failed[0]), backoff(2))
				s.failure = 0
			})
			s.append(0, 0, "a")
			log.awaitKeys(t, "a")
		})
	}
}

func TestARefusedReleaseIsRetriedAfterAPause(t *testing.T) {
	t.Parallel()
	s := newScript(t, 1, "t")
	var refused []time.Time
	s.refuse = func(keyrange.CommitRange) int16 {
		refused = append(refused, time.Now())
		return kerr.InvalidRequest.Code
	}
	grant := assigned(keyrange.Whole(), 0, 10, 0)
	grant.Draining = true
	s.give(part("t", 0, 10, []string{"a"}, grant))
	start(t, s.config(newRuns(), "a"))
	s.await("twelve releases are refused", func() bool { return len(refused) >= 12 })
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refuse = nil
	require.Greater(t, refused[11].Sub(refused[0]), backoff(2))
}

func TestEmptyBatchesOfASlowBrokerArePassed(t *testing.T) {
	t.Parallel()
	s := newFilteringScript(t, 1)
	var slow atomic.Bool
	s.cluster.ControlKey(int16(kmsg.Metadata), func(kmsg.Request) (kmsg.Response, error, bool) {
		if slow.Load() {
			s.cluster.SleepControl(func() { time.Sleep(1200 * time.Millisecond) })
		}
		return nil, nil, false
	})
	s.append(0, 0, "a")
	s.give(part("t", 0, 10, []string{"a"}, assigned(keyrange.Whole(), 0, 10, 0)))
	start(t, s.config(newRuns(), "a"))
	s.low(1)
	slow.Store(true)
	s.append(0, 0, "", "")
	s.low(3)
}

// blockedPlain returns a plain member that has fetched ten records, of which its paused engine has taken two.
func blockedPlain(t *testing.T, log *runs) *plain {
	t.Helper()
	d := bare(t, 1)
	cfg := d.config("g", log, "a")
	cfg.MaxRecords = 2
	c, err := New(cfg)
	require.NoError(t, err)
	c.Pause()
	p := &plain{c: c, e: c.newEngine(d.cl, true), log: c.cfg.Logger, cl: d.cl, held: map[scheduler.Part]*plainPart{}}
	t.Cleanup(func() { p.e.Close(context.Background()) })
	p.assigned(t.Context(), nil, map[string][]int32{"t": {0}})
	p.take(fetchedAt(0, keys(10, 10)...))
	p.feed()
	require.NotEmpty(t, p.cl.PauseFetchPartitions(nil))
	return p
}

func fetchedAt(offset int64, keys ...string) kgo.FetchTopicPartition {
	tp := kgo.FetchTopicPartition{Topic: "t"}
	for i, k := range keys {
		tp.Records = append(tp.Records, &kgo.Record{Topic: "t", Key: []byte(k), Offset: offset + int64(i)})
	}
	return tp
}

func TestAPlainMemberDropsTruncatedRecords(t *testing.T) {
	t.Parallel()
	log := newRuns()
	p := blockedPlain(t, log)
	loss := fetchedAt(10)
	loss.Err = &kgo.ErrDataLoss{ConsumedTo: 10, ResetTo: 5}
	p.take(loss)
	p.take(fetchedAt(5, "new"))
	p.e.Resume()
	for n := range 6 {
		require.Eventually(t, func() bool { return p.e.Running() == 0 }, time.Minute, time.Millisecond)
		p.feed()
		log.await(t, n+1)
	}
	log.awaitKeys(t, "new")
}

func TestAPlainMemberResumesARegainedPartition(t *testing.T) {
	t.Parallel()
	p := blockedPlain(t, newRuns())
	p.lost(t.Context(), nil, map[string][]int32{"t": {0}})
	p.assigned(t.Context(), nil, map[string][]int32{"t": {0}})
	p.feed()
	require.Empty(t, p.cl.PauseFetchPartitions(nil))
}
