package wire

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire/krframe"
)

// sampleCommit has frames in the partitions of the given numbers, counted over all topics.
func sampleCommit(version int16, framed ...int) *kmsg.OffsetCommitRequest {
	c := kmsg.NewPtrOffsetCommitRequest()
	c.Version, c.Group, c.Generation, c.MemberID, c.InstanceID = version, "group", 7, "member", new("instance")
	n := 0
	for i, name := range []string{"a", "empty", "b"} {
		t := kmsg.NewOffsetCommitRequestTopic()
		if version >= 10 {
			t.TopicID = [16]byte{byte(i + 1)}
		} else {
			t.Topic = name
		}
		for j := range int32(i + 1) {
			if name == "empty" {
				break
			}
			p := kmsg.NewOffsetCommitRequestTopicPartition()
			p.Partition, p.Offset, p.LeaderEpoch = j, int64(100*i), -1
			if j != 1 {
				p.Metadata = new(string)
				*p.Metadata = string(bytes.Repeat([]byte{'m'}, 200*i))
			}
			for _, f := range framed {
				if f == n {
					p.UnknownTags.Set(4, []byte{1})
					p.UnknownTags.Set(krframe.Tag, []byte{byte(n), 2, 3})
				}
			}
			t.Partitions = append(t.Partitions, p)
			n++
		}
		c.Topics = append(c.Topics, t)
	}
	return c
}

// asKmsg is what kmsg and the walk for nulls make of a body.
func asKmsg(version int16, body []byte) (*kmsg.OffsetCommitRequest, error) {
	msg := &kmsg.OffsetCommitRequest{Version: version}
	if err := msg.ReadFrom(body); err != nil {
		return nil, err
	}
	return msg, checkNulls(msg, body)
}

// same compares a commit that was decoded here with kmsg's.
func same(t require.TestingT, want *kmsg.OffsetCommitRequest, wantErr error, got kmsg.Request, err error) {
	if wantErr != nil {
		require.Error(t, err)
		return
	}
	require.NoError(t, err)
	plain, framed := got.(*kmsg.OffsetCommitRequest)
	f, _ := got.(*OffsetCommit)
	if !framed {
		plain = f.Commit()
	}
	n := 0
	for i := range want.Topics {
		for j := range want.Topics[i].Partitions {
			p := &want.Topics[i].Partitions[j]
			var frame []byte
			p.UnknownTags.Each(func(tag uint32, value []byte) {
				if tag == krframe.Tag {
					frame = value
				}
			})
			if f != nil {
				require.Equal(t, frame != nil, f.Frame(n) != nil)
				require.Equal(t, string(frame), string(f.Frame(n)))
			} else {
				require.Nil(t, frame)
			}
			p.UnknownTags = kmsg.Tags{}
			n++
		}
		want.Topics[i].UnknownTags = kmsg.Tags{}
	}
	want.UnknownTags = kmsg.Tags{}
	require.Equal(t, want.AppendTo(nil), plain.AppendTo(nil))
}

func TestCommitIsReadAsKmsgDoes(t *testing.T) {
	for version := int16(commitFlexible); version <= 10; version++ {
		for _, framed := range [][]int{nil, {0}, {3}, {0, 1, 2, 3}, {2}} {
			body := sampleCommit(version, framed...).AppendTo(nil)
			for n := range len(body) + 1 {
				want, wantErr := asKmsg(version, body[:n])
				got, err := Decode(keyOffsetCommit, version, body[:n])
				same(t, want, wantErr, got, err)
				if n == len(body) {
					_, plain := got.(*kmsg.OffsetCommitRequest)
					require.Equal(t, framed == nil, plain)
				}
			}
		}
		// A null where there is none: the list of topics, then that of partitions.
		empty := (&kmsg.OffsetCommitRequest{Version: version, Topics: []kmsg.OffsetCommitRequestTopic{{}}}).AppendTo(nil)
		for at := range empty {
			body := bytes.Clone(empty)
			body[at] = 0
			want, wantErr := asKmsg(version, body)
			got, err := Decode(keyOffsetCommit, version, body)
			same(t, want, wantErr, got, err)
		}
	}
}

// TestFrameAloneIsReadAsKmsgDoes: frames on both sides of the size up to which there is a short way, cut at every byte.
func TestFrameAloneIsReadAsKmsgDoes(t *testing.T) {
	for _, size := range []int{0, 1, 43, 127, 128, 300} {
		body := commitOfFrame(size).AppendTo(nil)
		for n := range len(body) + 1 {
			want, wantErr := asKmsg(commitFlexible, body[:n])
			got, err := Decode(keyOffsetCommit, commitFlexible, body[:n])
			same(t, want, wantErr, got, err)
		}
		got, err := Decode(keyOffsetCommit, commitFlexible, body)
		require.NoError(t, err)
		require.Len(t, got.(*OffsetCommit).Frame(1), size)
	}
}

// commitOfFrame has a frame of so many bytes in its second partition, and no other tagged field.
func commitOfFrame(size int) *kmsg.OffsetCommitRequest {
	c := sampleCommit(commitFlexible)
	p := &c.Topics[2].Partitions[0]
	p.UnknownTags.Set(krframe.Tag, bytes.Repeat([]byte{0x5a}, size))
	return c
}

func FuzzCommitIsReadAsKmsgDoes(f *testing.F) {
	for version := int16(commitFlexible); version <= 10; version++ {
		f.Add(version, sampleCommit(version).AppendTo(nil))
		f.Add(version, sampleCommit(version, 1, 3).AppendTo(nil))
		f.Add(version, commitOfFrame(43).AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, version int16, body []byte) {
		if version < commitFlexible || version > 10 {
			return
		}
		want, wantErr := asKmsg(version, body)
		got, err := Decode(keyOffsetCommit, version, body)
		same(t, want, wantErr, got, err)
	})
}

func BenchmarkDecodeFramedCommit(b *testing.B) {
	plain := sampleCommit(8)
	plain.Topics = plain.Topics[:1]
	for len(plain.Topics[0].Partitions) < 10 {
		p := plain.Topics[0].Partitions[0]
		p.Partition = int32(len(plain.Topics[0].Partitions))
		plain.Topics[0].Partitions = append(plain.Topics[0].Partitions, p)
	}
	body := plain.AppendTo(nil)
	for i := range plain.Topics[0].Partitions {
		plain.Topics[0].Partitions[i].UnknownTags.Set(krframe.Tag, make([]byte, 40))
	}
	for name, body := range map[string][]byte{"plain": body, "frames": plain.AppendTo(nil)} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := Decode(keyOffsetCommit, 8, body); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
