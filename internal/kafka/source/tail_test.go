package source

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// requirePrompt writes a record, and requires the call to have it by the time the producer has its acknowledgement, or a round trip later.
func (r *rig) requirePrompt(call <-chan cache.FetchResponse, partition int32, offset int64) {
	r.t.Helper()
	r.produce(10, partition)
	bubble.Advance(2 * latency)
	require.Len(r.t, call, 1, "partition %d, offset %d", partition, offset)
	requireRecords(r.t, <-call, offset, offset+1)
}

func TestRecordsArrivePromptly(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 1, 4, Config{})
		r.produce(1, 0, 1, 2, 3)
		r.await(0, 1) // keeps a long poll in flight
		bubble.Advance(100 * time.Millisecond)

		offset := int64(1)
		for _, pause := range []time.Duration{0, 0, time.Microsecond, time.Millisecond, 7 * time.Millisecond, 600 * time.Millisecond, 0, 3 * linger, 0} {
			bubble.Advance(pause)
			call := r.await(1, offset)
			bubble.Advance(4 * latency) // a new connection's ApiVersions
			r.requirePrompt(call, 1, offset)
			offset++
		}

		// Both polls are in flight.
		r.await(2, 1)
		bubble.Advance(time.Millisecond)
		call := r.await(3, 1)
		bubble.Advance(shortWait)
		r.requirePrompt(call, 3, 1)
	})
}

func TestASteadyReaderCostsOneRequestForEachRecord(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const records = 50
		r := newRig(t, 1, 2, Config{})
		r.await(0, 0)
		r.produce(1, 1)
		bubble.Advance(100 * time.Millisecond)
		got := make(chan int)
		go func() {
			bytes := 0
			for offset := range int64(records) {
				bytes += len(r.fetch(1, offset+1, forever).Records)
				time.Sleep(time.Duration(offset%3) * 15 * time.Millisecond) // before and after the next record
			}
			got <- bytes
		}()
		bubble.Advance(time.Second)
		r.takeFetches()
		for range records {
			r.produce(100, 1)
			bubble.Advance(20 * time.Millisecond)
		}
		require.LessOrEqual(t, r.fetchedBytes(), <-got*11/10, "records are not read twice")
		require.Less(t, len(r.takeFetches()), 3*records)
	})
}

func TestAnEarlierRequestIsMarked(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 1, 1, Config{})
		r.produce(1, 0)
		first := r.fetch(0, 0, forever)
		requireRecords(t, first, 0, 1)
		require.Zero(t, first.Sent)
		require.Zero(t, first.Received)

		for i, wait := range []time.Duration{forever, 0} {
			offset := int64(i + 1)
			bubble.Advance(10 * time.Millisecond)
			written := time.Now()
			r.produce(1, 0)
			bubble.Advance(100 * time.Millisecond)
			r.takeFetches()
			called := time.Now()
			kept := r.fetch(0, offset, wait)
			requireRecords(t, kept, offset, offset+1)
			require.Equal(t, called, time.Now(), "the records were waiting")
			require.True(t, kept.Sent.Before(written) && written.Before(kept.Received) && kept.Received.Before(called))
		}
	})
}

func TestTheEndOfAWaitConfirmsNothingNew(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 1, 1, Config{})
		r.produce(1, 0)
		want := cache.FetchResponse{Epoch: r.source.LeaderEpoch(r.log(0)), High: 1, LastStable: 1}
		require.Equal(t, want, r.fetch(0, 1, time.Nanosecond), "the first response is awaited")

		called := time.Now()
		again := r.fetch(0, 1, 3*time.Second)
		require.Equal(t, 3*time.Second, time.Since(called))
		require.True(t, again.Sent.Before(called) && !again.Sent.IsZero(), "later polls have omitted the partition")
		again.Sent, again.Received = time.Time{}, time.Time{}
		require.Equal(t, want, again)

		require.NoError(t, r.kafka.DeleteRecords(topic, 0, 1))
		require.EqualValues(t, 1, r.fetch(0, 1, 3*time.Second).LogStart)
	})
}

func TestRecordsOfAnEarlierEpochAreNotHandedOut(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 1, 1, Config{})
		r.produce(1, 0)
		before := r.fetch(0, 0, forever).Epoch
		r.produce(1, 0)
		bubble.Advance(10 * time.Millisecond)
		require.Positive(t, r.source.unclaimed.Load())
		r.kafka.ShufflePartitionLeaders()
		require.NoError(t, r.dir.RefreshTopics(t.Context(), []string{topic}, nil))
		resp := r.fetch(0, 1, forever)
		requireRecords(t, resp, 1, 2)
		require.Greater(t, resp.Epoch, before)

		// The session omits the partition, whose bounds have not changed.
		r.kafka.ShufflePartitionLeaders()
		require.NoError(t, r.dir.RefreshTopics(t.Context(), []string{topic}, nil))
		require.Greater(t, r.fetch(0, 2, time.Second).Epoch, resp.Epoch)
	})
}

func TestARecreatedTopicIsAnotherLog(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 1, 1, Config{})
		old := r.await(0, 0)
		bubble.Advance(100 * time.Millisecond)
		require.NoError(t, r.kafka.DeleteTopic(topic))
		require.NoError(t, r.kafka.CreateTopic(topic, 1, nil))
		require.NoError(t, r.dir.RefreshTopics(t.Context(), []string{topic}, nil))
		fresh := r.await(0, 0)
		r.producer = r.newProducer()
		r.produce(1, 0)
		requireRecords(t, <-fresh, 0, 1)
		require.Equal(t, kerr.NotLeaderForPartition.Code, (<-old).Code)
	})
}

func TestUnclaimedRecordsAreBounded(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const partitions = 40
		r := newRig(t, 1, partitions, Config{})
		var readers sync.WaitGroup
		for p := range int32(partitions) {
			readers.Go(func() { r.fetch(p, 0, time.Second) })
		}
		readers.Wait()
		r.produce(600_000, upTo(partitions)...)
		bubble.Advance(100 * time.Millisecond)
		require.Positive(t, r.source.unclaimed.Load())
		require.LessOrEqual(t, r.fetchedBytes(), maxUnclaimedBytes)
		bubble.Advance(2 * linger)
		require.Zero(t, r.source.unclaimed.Load())
	})
}

func TestCallsAtDifferentOffsetsOfAPartition(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 1, 2, Config{})
		r.produce(5000, 0, 1)
		r.produce(5000, 0, 1)
		atEnd := r.await(0, 2)
		bubble.Advance(100 * time.Millisecond)
		var behind sync.WaitGroup
		for i := range 4 {
			q := r.request(int32(i%2), int64(i/2), forever)
			q.MaxBytes = 1 // fits only the first place of a response
			behind.Go(func() { r.follow(q, q.Offset+1) })
		}
		began := time.Now()
		behind.Wait()
		require.Less(t, time.Since(began), longWait/10)
		r.requirePrompt(atEnd, 0, 2)
	})
}
