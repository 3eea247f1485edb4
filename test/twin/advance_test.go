package twin

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// The virtual partitions of a scenario.
const busy, quiet = 0, 1

// scenario is a run of the model with chosen operations, for cases that seeds meet too seldom. Its reader has no markers or epochs.
type scenario struct {
	*run
	rng    *rand.Rand
	reader *reader
}

func playScenario(t *testing.T, name string, play func(t *testing.T, s scenario)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			l := &layout{factor: 2}
			l.grow(1)
			r := newModelRun(t, l, modelConfig{CacheBytes: 512 << 10, ReadBytes: 16 << 10, compacted: true}, newTally())
			r.play(nil)
			play(t, scenario{r, rand.New(rand.NewPCG(1, 1)), r.readers[0]})
		})
	})
}

// produce writes records of one key to a virtual partition; with a producer other than -1, in a transaction.
func (s scenario) produce(virtual int32, count int, producer int64) {
	b := batch{producer: producer}
	if producer >= 0 {
		b.attributes = attrTransactional
	}
	s.write(0, b, s.records(s.rng, count, 8, func() []byte {
		for i := 0; ; i++ {
			if key := fmt.Append(nil, i); s.layout.place(0, key, 0) == virtual {
				return key
			}
		}
	}))
}

func (s scenario) do(kinds ...kind) {
	for _, k := range kinds {
		s.apply(op{kind: k, reader: int(s.reader.id)})
	}
}

// offset returns the offset of the quiet partition as a tool sees it; 0: none.
func (s scenario) offset() int64 {
	return s.daemons.committed(s.reader.client, s.reader.name, nil)[quiet].offset
}

// resumes returns the offset that a consumer of the quiet partition gets.
func (s scenario) resumes() int64 {
	return s.daemons.committed(s.reader.client, s.reader.name, []int32{quiet})[quiet].offset
}

func TestAdvanceIsTakenBack(t *testing.T) {
	advanced := func(t *testing.T, s scenario) {
		s.produce(quiet, 200, -1)
		s.do(opDrain, opCommit, opLag)
		s.produce(busy, 300, -1)
		s.do(opIdle)
		require.EqualValues(t, 500, s.offset())
	}
	playScenario(t, "after a restart", func(t *testing.T, s scenario) {
		advanced(t, s)
		s.do(opKillAll, opIdle, opUnclean)
		s.produce(quiet, 600, -1)
		s.do(opIdle)
		require.EqualValues(t, 200, s.resumes())
	})
	playScenario(t, "before the next round", func(t *testing.T, s scenario) {
		advanced(t, s)
		s.do(opUnclean)
		s.produce(quiet, 600, -1)
		require.EqualValues(t, 200, s.resumes())
	})
	playScenario(t, "in a log that shrinks within its epoch", func(t *testing.T, s scenario) {
		advanced(t, s)
		kafka := s.kafka.(*modelCluster)
		kafka.mu.Lock()
		kafka.logs = kafka.followers
		kafka.mu.Unlock()
		s.logs[0].ledger = s.logs[0].follower
		s.do(opKillAll)
		require.EqualValues(t, 200, s.resumes())
		s.produce(busy, 50, -1)
		s.produce(quiet, 600, -1)
		s.do(opIdle)
		require.EqualValues(t, 250, s.offset(), "it advances anew in the regrown log")
	})
	playScenario(t, "when the truncation is deleted", func(t *testing.T, s scenario) {
		advanced(t, s)
		s.do(opUnclean)
		s.produce(quiet, 600, -1)
		s.deleteRecords(0, 500)
		require.EqualValues(t, 200, s.resumes())
	})
	playScenario(t, "not by clean elections", func(t *testing.T, s scenario) {
		advanced(t, s)
		s.do(opElect, opIdle, opElect, opKillAll)
		require.EqualValues(t, 500, s.resumes())
		s.do(opDeleteAll, opIdle, opElect)
		require.EqualValues(t, 500, s.resumes())
	})
}

func TestAdvancePassesAbortedRecordsByIsolationLevel(t *testing.T) {
	for reader, want := range []int64{10, 16} {
		playScenario(t, fmt.Sprint("isolation level ", reader), func(t *testing.T, s scenario) {
			s.reader = s.readers[reader]
			s.produce(quiet, 10, -1)
			s.do(opDrain, opCommit)
			s.produce(quiet, 5, 1)
			s.do(opLag, opIdle)
			require.EqualValues(t, 10, s.offset(), "the transaction is open")
			s.endTxn(0, 1, false)
			s.do(opIdle)
			require.Equal(t, want, s.offset())
			s.do(opUnclean)
			s.endTxn(0, 1, true)
			s.do(opIdle)
			require.EqualValues(t, 10, s.offset(), "only the abort marker was truncated")
		})
	}
}

func TestCommitOfTheLastProcessedOffsetSkipsNothing(t *testing.T) {
	playScenario(t, "compaction", func(t *testing.T, s scenario) {
		s.produce(quiet, 1, -1)
		s.produce(busy, 9, -1)
		s.kafka.(*modelCluster).with(topicName, 0, func(l *modelLog) { l.batches = l.batches[1:] }) // an expired tombstone
		s.daemons.commit(s.reader.client, s.reader.name, map[int32]position{quiet: {0, -1}})
		s.do(opIdle)
		s.produce(quiet, 1, -1)
		require.EqualValues(t, 9, s.resumes())
	})
	playScenario(t, "a first offset", func(t *testing.T, s scenario) {
		s.produce(busy, 10, -1)
		s.daemons.commit(s.reader.client, s.reader.name, map[int32]position{busy: {9, -1}})
		s.do(opIdle)
		require.EqualValues(t, 10, s.offset())
		s.produce(quiet, 1, -1)
		require.EqualValues(t, 9, s.resumes())
	})
}
