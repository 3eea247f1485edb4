package virtual

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// writeHistory writes a backlog whose records have different timestamps.
func writeHistory(tr *Trial, records int, keys Keys) {
	const atOnce = 300
	for range records / atOnce {
		tr.Write(atOnce, keys)
		time.Sleep(10 * time.Millisecond)
	}
}

// Twelve consumers process four times as much as three on Kafka. librdkafka has prefetched all of its lanes within a second. How far the
// group's oldest record moves also depends on how even the members' shares are, so each member's own lanes are checked too.
func TestTheOldestRecordMovesWithTheThroughput(t *testing.T) {
	const cost, span = 50 * time.Millisecond, 150 * time.Second
	run := func(t *testing.T, trial func(*Bench, int) *Trial, members int, app App) (oldest int, calls []Call) {
		Run(t, func(b *Bench) {
			tr := trial(b, 3)
			tr.RecordBytes = 500
			writeHistory(tr, 60_000, EvenKeys(5000))
			tr.Add(members, app)
			time.Sleep(span)
			oldest, calls = tr.Oldest().Index, tr.Calls()
			require.Zero(b.T, tr.Tally().Repeated)
		})
		return oldest, calls
	}
	for name, app := range map[string]App{"librdkafka": Librdkafka(cost), "Java": Java(cost)} {
		t.Run(name, func(t *testing.T) {
			ours, calls := run(t, (*Bench).Lanes, 12, app)
			theirs, _ := run(t, (*Bench).Control, 3, app)
			newest, late := map[int]int{}, 0
			for _, c := range calls {
				if c.Index < newest[c.Member]*4/5-1000 {
					late++
				}
				newest[c.Member] = max(newest[c.Member], c.Index)
			}
			t.Logf("the oldest record has moved by %d of %d handled, of which %d late; on real partitions by %d", ours, len(calls), late, theirs)
			require.GreaterOrEqual(t, float64(ours)/float64(theirs), 3.4)
			require.Less(t, late, len(calls)/20, "records that their member has handled after much newer ones")
		})
	}
}

// Four consumers share three partitions, so a member has lanes of several. Its first poll is slow, which earns it full responses.
func TestNoPollIsLargerThanOnRealPartitions(t *testing.T) {
	Run(t, func(b *Bench) {
		app := Java(10 * time.Millisecond)
		app.PollCost = 2500 * time.Millisecond
		var largest []int
		for _, tr := range []*Trial{b.Lanes(3), b.Control(3)} {
			tr.RecordBytes = 10_000
			writeHistory(tr, 6000, EvenKeys(5000))
			tr.Add(4, app)
			tr.Drain()
			calls := tr.Calls()
			require.Equal(t, largest == nil, slices.ContainsFunc(calls, func(c Call) bool { return c.Number >= 100 }))
			// A member that is alone for a moment has all partitions, on both sides.
			largest = append(largest, slices.MaxFunc(calls[len(calls)/4:], func(a, b Call) int { return a.Poll - b.Poll }).Poll)
		}
		require.LessOrEqual(t, largest[0], largest[1])
	})
}

// The group has no commit yet, so its partition is whole when its owner takes the first poll.
func TestANewGroupDoesNotWaitForALongPoll(t *testing.T) {
	Run(t, func(b *Bench) {
		tr := b.Lanes(1)
		tr.Write(6000, EvenKeys(5000))
		tr.Add(4, Java(30*time.Millisecond))
		tr.Drain()
		whole := slices.DeleteFunc(tr.Calls(), func(c Call) bool { return c.Number != 0 })
		require.NotEmpty(t, whole)
		require.Less(t, len(whole), 400, "Java's poll has 500 records")
	})
}

func TestLookupsByTimestampRunSideBySide(t *testing.T) {
	Run(t, func(b *Bench) {
		tr, began := b.Lanes(1), time.Now()
		writeHistory(tr, 12_000, EvenKeys(5000))
		tr.Add(16, Librdkafka(100*time.Millisecond))
		time.Sleep(30 * time.Second)
		var numbers []int32
		for _, c := range tr.Calls() {
			if c.Number != 0 && !slices.Contains(numbers, c.Number) && len(numbers) < 16 {
				numbers = append(numbers, c.Number)
			}
		}
		require.Len(t, numbers, 16)
		broker := b.Client().SeedBrokers()[0]
		lookUp := func(step int64) (offsets []int64, took time.Duration) {
			req := kmsg.NewPtrListOffsetsRequest()
			req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: tr.Name}}
			for i, number := range numbers {
				p := kmsg.NewListOffsetsRequestTopicPartition()
				p.Partition, p.Timestamp = number, began.UnixMilli()+int64(i)*step
				req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
			}
			sent := time.Now()
			resp, err := req.RequestWith(b.T.Context(), broker)
			require.NoError(t, err)
			for _, p := range resp.Topics[0].Partitions {
				require.Zero(t, p.ErrorCode)
				offsets = append(offsets, p.Offset)
			}
			return slices.Compact(offsets), time.Since(sent)
		}
		lookUp(0) // it connects
		_, one := lookUp(0)
		offsets, sixteen := lookUp(20)
		require.Len(t, offsets, 16)
		require.True(t, slices.IsSorted(offsets), offsets)
		require.Less(t, sixteen, 2*one)
	})
}

// A client that only fills its queue fetches again after one round trip, however long that is.
func TestTheOldestRecordComesFirstOverASlowNetwork(t *testing.T) {
	Run(t, func(b *Bench) {
		tr := b.Lanes(3)
		tr.RecordBytes = 500
		writeHistory(tr, 60_000, EvenKeys(5000))
		b.SetLatency(15 * time.Millisecond)
		tr.Add(12, Librdkafka(50*time.Millisecond))
		time.Sleep(150 * time.Second)
		require.Greater(t, tr.Oldest().Index, len(tr.Calls())*3/4)
	})
}
