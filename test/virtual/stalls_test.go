package virtual

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/ops/attention"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

func (b *Bench) problems() (problems []attention.Problem) {
	var a httpapi.Attention
	b.Get("/v1/attention", &a)
	for _, item := range a.Items {
		problems = append(problems, item.Problem)
	}
	return problems
}

// The records of one lane wait in the prefetch queue for minutes, behind those of the member's other lanes.
func TestAGroupThatWorksThroughItsQueuesIsNotStalled(t *testing.T) {
	Run(t, func(b *Bench) {
		tr := b.Lanes(3)
		tr.Write(100_000, EvenKeys(5000))
		tr.Add(11, Librdkafka(50*time.Millisecond))
		for range 18 {
			time.Sleep(10 * time.Second)
			require.Empty(t, b.problems())
			require.Empty(t, tr.describe().Stalls)
		}
	})
}

func TestAHangingMemberIsStalledBesideOthersThatWork(t *testing.T) {
	Run(t, func(b *Bench) {
		tr := b.Lanes(1)
		tr.Write(2000, EvenKeys(5000))
		tr.Write(1, only("bad"))
		tr.Write(20_000, EvenKeys(5000))
		tr.Add(3, slowKey(Librdkafka(50*time.Millisecond), "bad", time.Hour))
		time.Sleep(4 * time.Minute)
		require.Equal(t, []attention.Problem{attention.Stalled}, b.problems())
	})
}

// The member goes on fetching the lane, and commits a backlog in its other lanes.
func TestAHangingWorkerIsStalledBesideItsMembersOtherBacklog(t *testing.T) {
	Run(t, func(b *Bench) {
		tr, app := b.Lanes(2), Java(50*time.Millisecond)
		tr.PlaceBy(byPrefix)
		app.HangsAt = "0-bad"
		tr.Write(200, keysOf(0))
		tr.Write(30_000, keysOf(1))
		tr.Add(3, app)
		time.Sleep(time.Minute)
		tr.Write(1, only("0-bad"))
		tr.Write(20, keysOf(0))
		time.Sleep(2 * time.Minute)
		require.Equal(t, []attention.Problem{attention.Stalled}, b.problems())
	})
}

func TestARecordAfterAQuietTimeIsNoStall(t *testing.T) {
	Run(t, func(b *Bench) {
		tr := b.Lanes(1)
		tr.Write(100, EvenKeys(100))
		tr.Add(3, Java(time.Millisecond))
		time.Sleep(100 * time.Second)
		tr.Write(1, EvenKeys(100))
		for range 20 {
			time.Sleep(500 * time.Millisecond)
			require.Empty(t, tr.describe().Stalls)
		}
	})
}

func TestAHangOnTheLastRecordNeedsAttention(t *testing.T) {
	// Only a commit at a log end shows that the application does not commit the offsets of processed records.
	for partitions, want := range map[int]attention.Problem{1: attention.NoCommit, 2: attention.Stalled} {
		Run(t, func(b *Bench) {
			tr := b.Control(partitions)
			tr.PlaceBy(byPrefix)
			tr.Write(20, keysOf(0))
			tr.Write(1, only("0-bad"))
			tr.Add(partitions, slowKey(Librdkafka(time.Millisecond), "0-bad", time.Hour))
			if partitions > 1 {
				tr.Feed(1, time.Minute, keysOf(1))
				tr.Write(1, keysOf(1))
			}
			time.Sleep(2 * time.Minute)
			require.Equal(t, []attention.Problem{want}, b.problems())
			require.Len(t, tr.describe().Stalls, 1)
		})
	}
}
