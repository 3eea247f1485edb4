package wire

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// fineCommit has a topic for each list, and in it a partition with so many ranges for each number.
func fineCommit(version int16, topics ...[]int) []byte {
	c := &kmsg.OffsetCommitRequest{Version: version, Group: "group", Generation: 7, MemberID: "member", InstanceID: new("instance")}
	for i, partitions := range topics {
		t := kmsg.OffsetCommitRequestTopic{Topic: string(rune('a' + i)), TopicID: [16]byte{byte(i + 1)}}
		for j, ranges := range partitions {
			f := krframe.Commit{Ranges: make([]keyrange.CommitRange, ranges)}
			for k := range f.Ranges {
				g := &f.Ranges[k]
				g.Range.Lo, g.Range.Hi, g.Lease, g.Position.Offset = uint32(2*k), uint32(2*k+1), 3, int64(j)
			}
			p := kmsg.OffsetCommitRequestTopicPartition{Partition: int32(5 - j), Metadata: []*string{nil, new("")}[j%2]}
			p.UnknownTags.Set(krframe.Tag, krframe.AppendCommit(nil, &f))
			t.Partitions = append(t.Partitions, p)
		}
		c.Topics = append(c.Topics, t)
	}
	return c.AppendTo(nil)
}

// sameAsGeneral holds DecodeFine against Decode, and tells whether the body is that of a FineCommit.
func sameAsGeneral(t *testing.T, version int16, body []byte) bool {
	t.Helper()
	want, wantErr := Decode(keyOffsetCommit, version, body)
	got, err := DecodeFine(keyOffsetCommit, version, body)
	require.Equal(t, wantErr, err)
	fine, ok := got.(*FineCommit)
	if !ok {
		require.Equal(t, want, got)
		return false
	}
	require.Equal(t, want, fine.General())
	require.Equal(t, body, fine.AppendTo(nil))
	general, before := want.(*OffsetCommit), 0
	head, topics := fine.Fine()
	require.Len(t, topics, len(general.Topics))
	for i, partitions := range topics {
		samePartitions(t, general, general.Topics[i].Partitions, before, partitions)
		before += partitions.Count
		general.Topics[i].Partitions = nil
	}
	require.Equal(t, general.Commit(), head)
	return true
}

func samePartitions(t *testing.T, general *OffsetCommit, want []kmsg.OffsetCommitRequestTopicPartition, before int, got krframe.FinePartitions) {
	t.Helper()
	require.Len(t, want, got.Count)
	ranges, lowest, highest := 0, uint32(want[0].Partition), uint32(want[0].Partition)
	for i := range want {
		partition, fine := got.Next()
		require.Equal(t, want[i].Partition, partition)
		require.True(t, want[i].Metadata == nil || *want[i].Metadata == "")
		read, sound := make([]keyrange.CommitRange, fine.Len()), true
		for k := range read {
			sound = sound && fine.Read(k, &read[k])
		}
		frame, err := krframe.ParseCommit(general.Frame(before + i))
		require.Equal(t, err == nil, sound)
		if sound {
			require.Equal(t, &krframe.Commit{Ranges: read}, frame)
		}
		ranges, lowest, highest = ranges+fine.Len(), min(lowest, uint32(partition)), max(highest, uint32(partition))
	}
	require.Equal(t, []int{ranges, int(int32(lowest)), int(int32(highest))}, []int{got.Ranges, int(got.Lowest), int(got.Highest)})
}

func TestWhichCommitsAreFine(t *testing.T) {
	for version := int16(commitFlexible); version <= 10; version++ {
		for name, c := range map[string]struct {
			body []byte
			fine bool
		}{
			"one range":                  {fineCommit(version, []int{1}), true},
			"sizes of one and two bytes": {fineCommit(version, []int{4, 5}, []int{564, 1}), true},
			"a size of three bytes":      {fineCommit(version, []int{1, 565}), false},
			"a frame without ranges":     {fineCommit(version, []int{1}, []int{0}), false},
			"a topic without partitions": {fineCommit(version, []int{1}, nil), false},
			"no topic":                   {fineCommit(version), false},
			"plain":                      {sampleCommit(version).AppendTo(nil), false},
			"other frames":               {sampleCommit(version, 0, 1, 2, 3).AppendTo(nil), false},
		} {
			require.Equal(t, c.fine, sameAsGeneral(t, version, c.body), name)
		}
	}
}

func TestDamagedFineCommitIsReadAsAnyOther(t *testing.T) {
	for _, version := range []int16{commitFlexible, 10} {
		whole := fineCommit(version, []int{1, 5}, []int{1})
		for at := range whole {
			require.False(t, sameAsGeneral(t, version, whole[:at]))
			for _, v := range []byte{0, 1, 2, 0x7f, 0x80, 0xff} {
				body := bytes.Clone(whole)
				body[at] = v
				sameAsGeneral(t, version, body)
			}
		}
	}
}

func FuzzFineCommitIsReadAsAnyOther(f *testing.F) {
	for version := int16(commitFlexible); version <= 10; version++ {
		f.Add(version, fineCommit(version, []int{1, 5}, []int{2}))
	}
	f.Fuzz(func(t *testing.T, version int16, body []byte) { sameAsGeneral(t, version, body) })
}
