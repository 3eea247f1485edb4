package session

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// request names the partitions from, from+1, … to-1 of a topic.
func request(id, epoch int32, topic string, from, to int32) *kmsg.FetchRequest {
	t := kmsg.FetchRequestTopic{Topic: topic}
	for p := from; p < to; p++ {
		t.Partitions = append(t.Partitions, kmsg.FetchRequestTopicPartition{Partition: p})
	}
	return &kmsg.FetchRequest{Version: 12, SessionID: id, SessionEpoch: epoch, Topics: []kmsg.FetchRequestTopic{t}}
}

func TestOnlyARequestForASessionOpensOne(t *testing.T) {
	pool := NewPool(1 << 20)
	old := request(0, 0, "t", 0, 2)
	old.Version = 6
	for _, req := range []*kmsg.FetchRequest{old, request(0, -1, "t", 0, 2), request(0, 0, "t", 0, 0)} {
		s := pool.Open(req)
		require.Zero(t, s.ID)
		require.Len(t, s.Partitions, len(req.Topics[0].Partitions))
	}
	require.Equal(t, Stats{}, pool.Stats())
	for range idCount + 1 {
		s := pool.Open(request(0, 0, "t", 0, 1))
		require.True(t, Reserved(s.ID))
		s.Close()
	}
	require.Zero(t, pool.bytes.Load())
}

func TestUpdateChecksIDEpochAndVersion(t *testing.T) {
	s := NewPool(1 << 20).Open(request(0, 0, "t", 0, 2))
	require.Equal(t, kerr.FetchSessionIDNotFound.Code, (*Session)(nil).Update(request(s.ID, 1, "t", 0, 0)))
	require.Equal(t, kerr.FetchSessionIDNotFound.Code, s.Update(request(s.ID-1, 1, "t", 0, 0)))
	require.Equal(t, kerr.InvalidFetchSessionEpoch.Code, s.Update(request(s.ID, 2, "t", 0, 0)))
	byID := request(s.ID, 1, "", 0, 0)
	byID.Version = 13
	require.Equal(t, kerr.FetchSessionTopicIDError.Code, s.Update(byID))
	require.Zero(t, s.Update(request(s.ID, 1, "t", 0, 0)))
	require.Equal(t, kerr.InvalidFetchSessionEpoch.Code, s.Update(request(s.ID, 1, "t", 0, 0)))
	s.epoch = math.MaxInt32
	require.Zero(t, s.Update(request(s.ID, math.MaxInt32, "t", 0, 0)))
	require.Zero(t, s.Update(request(s.ID, 1, "t", 0, 0)), "the epoch wraps to 1")
}

func TestMemoryIsBounded(t *testing.T) {
	const most = 10 // partitions of a session
	pool := NewPool(maxShare * most * bytesOf("t"))
	require.Zero(t, pool.Open(request(0, 0, "t", 0, most+1)).ID)
	require.Zero(t, pool.Open(request(0, 0, strings.Repeat("t", most*partitionBytes), 0, 1)).ID)
	var open []*Session
	for range maxShare {
		open = append(open, pool.Open(request(0, 0, "t", 0, most)))
	}
	require.Zero(t, pool.Open(request(0, 0, "t", 0, 1)).ID)
	require.Equal(t, Stats{Open: maxShare, Denied: 3}, pool.Stats())

	require.Equal(t, kerr.FetchSessionIDNotFound.Code, open[0].Update(request(open[0].ID, 1, "t", most, most+1)), "it outgrows its share")
	require.NotZero(t, pool.Open(request(0, 0, "t", 0, most)).ID, "and its memory is free again")
}

// TestSessionFollowsAModel compares partitions, offsets and order with a plain list.
func TestSessionFollowsAModel(t *testing.T) {
	type entry struct {
		name   string
		offset int64
	}
	name := func(topic string, p int32) string { return fmt.Sprint(topic, "-", p) }
	rng, pool := rand.New(rand.NewPCG(1, 2)), NewPool(1<<20)
	var s *Session
	var model []entry
	var epoch int32
	for step := range int64(5000) {
		topic, from := []string{"a", "b"}[rng.IntN(2)], rng.Int32N(5)
		req := request(0, 0, topic, from, from+1+rng.Int32N(2))
		for i := range req.Topics[0].Partitions {
			p := &req.Topics[0].Partitions[i]
			p.FetchOffset = step
			if at := slices.IndexFunc(model, func(e entry) bool { return e.name == name(topic, p.Partition) }); at >= 0 {
				model[at].offset = step
			} else {
				model = append(model, entry{name(topic, p.Partition), step})
			}
		}
		if s == nil || s.ID == 0 {
			s, epoch = pool.Open(req), 0
		} else {
			forgotten := kmsg.FetchRequestForgottenTopic{Topic: []string{"a", "b"}[rng.IntN(2)]}
			for range rng.IntN(12) {
				p := rng.Int32N(7)
				forgotten.Partitions = append(forgotten.Partitions, p)
				model = slices.DeleteFunc(model, func(e entry) bool { return e.name == name(forgotten.Topic, p) })
			}
			req.SessionID, req.SessionEpoch, req.ForgottenTopics = s.ID, epoch, []kmsg.FetchRequestForgottenTopic{forgotten}
			require.Zero(t, s.Update(req))
		}
		epoch++
		require.Equal(t, len(model) == 0, s.ID == 0)
		require.Len(t, s.Partitions, len(model))
		var front, back []entry
		for i, p := range s.Partitions {
			got := entry{name(p.Topic.Value().Name, p.Request.Partition), p.Request.FetchOffset}
			require.Equal(t, model[i], got)
			records := rng.IntN(3) == 0
			if p.Report(Result{Records: records}, time.Unix(1, 0)); records {
				back = append(back, model[i])
			} else {
				front = append(front, model[i])
			}
		}
		s.Rotate()
		model = slices.Concat(front, back)
	}
	s.Close()
	require.Zero(t, pool.bytes.Load())
	require.Zero(t, pool.Stats().Open)
}

func TestReportListsChanges(t *testing.T) {
	var p Partition
	unknown := Bounds{-1, -1, -1}
	for i, step := range []struct {
		result Result
		listed bool
	}{
		{Result{Bounds: unknown}, false},
		{Result{}, true}, // the first bounds, even of an empty log
		{Result{}, false},
		{Result{Bounds: Bounds{5, 0, 0}}, true},
		{Result{Bounds: Bounds{5, 5, 0}}, false},
		{Result{Bounds: Bounds{5, 5, 2}}, true},
		{Result{Bounds: Bounds{5, 5, 2}, Records: true}, true},
		{Result{Bounds: unknown}, false},
		{Result{Bounds: Bounds{5, 5, 2}}, false},
		{Result{Bounds: unknown, Exception: true}, true},
		{Result{Bounds: unknown, Exception: true}, true},
		{Result{Bounds: Bounds{5, 5, 2}}, true}, // the error has ended
	} {
		require.Equal(t, step.listed, p.Report(step.result, time.Unix(1, 0)), "step %d", i)
	}
}

func TestAtConfirmedEnd(t *testing.T) {
	var p Partition
	now := time.Unix(1, 0)
	require.False(t, p.AtConfirmedEnd(false, now))
	p.Report(Result{High: 9, LastStable: 7}, now)
	p.Request.FetchOffset = 7
	require.False(t, p.AtConfirmedEnd(false, now))
	require.True(t, p.AtConfirmedEnd(true, now.Add(ConfirmedFor-1)))
	require.False(t, p.AtConfirmedEnd(true, now.Add(ConfirmedFor)))
	p.Report(Result{Exception: true}, now)
	require.False(t, p.AtConfirmedEnd(true, now))
}
