package transit

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// commitAll notes a commit of a topic's first partitions, and returns the report a minute later.
func commitAll(m *Members, topic kmsg.OffsetCommitResponseTopic, partitions int32) Member {
	for p := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: p})
	}
	m.noteCommit(&kmsg.OffsetCommitRequest{Group: "g"}, &kmsg.OffsetCommitResponse{Topics: []kmsg.OffsetCommitResponseTopic{topic}})
	time.Sleep(time.Minute)
	return m.Report("g")[0]
}

func TestACommitCountsOnlyForItsPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 1000
		id := [16]byte{1}
		for _, topic := range []kmsg.OffsetCommitResponseTopic{{Topic: "t"}, {TopicID: id}} {
			report := commitAll(new(Members), topic, partitions)
			for p := range int32(partitions) {
				age, _ := report.CommitAge("t", id, p)
				require.Equal(t, time.Minute, age)
				_, ok := report.CommitAge("t", id, partitions+p)
				require.False(t, ok, "another partition")
				_, ok = report.CommitAge("other", [16]byte{2}, p)
				require.False(t, ok, "another topic")
			}
		}
	})
}

func TestCommitsBeyondTheBoundsStillCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for taken, keys := range map[int]int{0: maxCommitKeys + 1, maxNoteBytes / 2: 1} {
			m := &Members{bytes: taken}
			report := commitAll(m, kmsg.OffsetCommitResponseTopic{Topic: "t"}, 2*maxCommitKeys)
			require.Len(t, report.Commits, keys)
			age, _ := report.CommitAge("t", [16]byte{}, 2*maxCommitKeys-1)
			require.Equal(t, time.Minute, age)
			encoded, err := json.Marshal(report)
			require.NoError(t, err)
			require.Less(t, len(encoded), 512<<10, "half of a peer's frame")
			m.sweep(time.Now().Add(memberMemory))
			require.Equal(t, taken, m.bytes)
		}
	})
}
