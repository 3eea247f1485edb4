package readers

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const host = "/10.0.0.1"

var (
	ordersID = [16]byte{7}
	epoch    = time.Unix(1_700_000_000, 0)
)

func fetchOf(version int16, level int8, offset int64, numbers ...int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.IsolationLevel = version, level
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "other", TopicID: [16]byte{8}}, {Topic: "orders", TopicID: ordersID}}
	req.Topics[0].UnknownTags.Set(9, []byte("tag"))
	for _, number := range numbers {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset = number, offset
		p.UnknownTags.Set(9, []byte("tag"))
		req.Topics[1].Partitions = append(req.Topics[1].Partitions, p)
	}
	return req
}

func note(c *Conn, req *kmsg.FetchRequest, now time.Time) {
	c.Note("app", host, req.Version, req.AppendTo(nil), now)
}

func queryOf(numbers ...int32) []Query {
	return []Query{{Client: ClientOf("app", host), Topic: "orders", ID: ordersID, Numbers: numbers}}
}

func upTo(n int32) (numbers []int32) {
	for number := range n {
		numbers = append(numbers, number)
	}
	return numbers
}

func TestEachVersionIsNoted(t *testing.T) {
	for version := range new(kmsg.FetchRequest).MaxVersion() + 1 {
		var r Registry
		c := r.Open()
		note(c, fetchOf(version, 1, 40, 2, 3), epoch)
		note(c, fetchOf(version, 1, 50, 2, 3), epoch.Add(2))
		want := Report{Committed: version >= 4, Uncommitted: version < 4, Fetches: []Fetch{{Number: 3, Lowest: 40, Last: 50, Age: 5, Idle: 3}}}
		require.Equal(t, want, r.Report(queryOf(3, 4), epoch.Add(5))[0], "version %d", version)
		body := fetchOf(version, 1, 60, 2, 3).AppendTo(nil)
		require.Zero(t, testing.AllocsPerRun(10, func() { c.Note("app", host, version, body, epoch) }))
		c.Close()
		require.Zero(t, r.Report(queryOf(3), epoch)[0])
	}
}

func TestASessionFetchesAPartitionUntilItIsForgotten(t *testing.T) {
	var r Registry
	c := r.Open()
	note(c, fetchOf(12, 0, 5, 0, 1, 2), epoch)
	note(c, fetchOf(12, 0, 5, 1, 2), epoch.Add(1))
	next := fetchOf(12, 0, 5)
	next.SessionID, next.SessionEpoch = 77, 1
	next.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Topic: "orders", Partitions: []int32{1}}}
	note(c, next, epoch.Add(10))
	for number, idle := range []time.Duration{10, 9, 0} {
		require.Equal(t, idle, r.Report(queryOf(int32(number)), epoch.Add(10))[0].Fetches[0].Idle)
	}
}

func TestNotesAndReportsAreBounded(t *testing.T) {
	var r Registry
	numbers := upTo(maxConnNotes + 1)
	body := fetchOf(11, 0, 5, numbers...).AppendTo(nil)
	r.Open().Note("app", host, 11, body, epoch)
	require.Equal(t, Report{Uncommitted: true}, r.Report(queryOf(numbers...), epoch)[0])
	reports := InBatches(append(queryOf(numbers...), queryOf(4)...), func(batch []Query) []Report { return r.Report(batch, epoch) })
	require.Len(t, reports[0].Fetches, maxConnNotes-2*topicNotes)
	require.Len(t, reports[1].Fetches, 1)
	r.notes.Store(maxNotes - 100)
	r.Open().Note("app", host, 11, body, epoch)
	require.EqualValues(t, maxNotes, r.notes.Load())
}

func FuzzNote(f *testing.F) {
	for _, version := range []int16{0, 7, 12, 17} {
		f.Add(version, fetchOf(version, 1, 5, 0, 1).AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, version int16, body []byte) {
		var r Registry
		c := r.Open()
		c.Note("app", host, version, body, epoch)
		c.Close()
		require.Zero(t, r.notes.Load())
		require.Empty(t, r.topics)
	})
}

func BenchmarkNote(b *testing.B) {
	c, body := new(Registry).Open(), fetchOf(17, 1, 5, upTo(8)...).AppendTo(nil)
	for b.Loop() {
		c.Note("app", host, 17, body, epoch)
	}
}
