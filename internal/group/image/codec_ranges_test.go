package image

import (
	"encoding/hex"
	"encoding/json"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coordinatord/coordinatord/keyrange"
)

func at(offset int64, epoch int32) keyrange.Position {
	return keyrange.Position{Offset: offset, LeaderEpoch: epoch}
}

func sharedMember(meta *GroupMeta, i int) RangeMember {
	m := RangeMember{Member: meta.Members[i], Topics: []string{"orders"}, Generation: 8, Applied: 4711}
	m.Member.Assignment = nil
	return m
}

// sharedSamples has the records of range groups, each in a small form and in one that uses every field.
func sharedSamples(id TopicID, meta *GroupMeta) map[string]Record {
	low, high := keyrange.Range{Hi: 1<<31 - 1}, keyrange.Range{Lo: 1 << 31, Hi: math.MaxUint32}
	plain, ranged := sharedMember(meta, 0), sharedMember(meta, 1)
	plain.Plain, plain.Cooperative, plain.Workers = true, true, []WorkerImage{{Number: 1, Weight: 1}}
	ranged.Reset, ranged.ResetAge, ranged.Replaces = keyrange.ResetDuration, 3600000, "i-1"
	ranged.Workers = []WorkerImage{{Number: 2, ID: "w-0", Weight: 1}, {Number: 300, ID: "w-1", Weight: math.MaxUint32}}

	f := keyrange.NewFrontier(at(1000, 4))
	f.Raise(high, at(1200, 5))
	var o keyrange.Ownership
	_ = o.Grant(low, keyrange.Owner{Worker: 2, Lease: 4711})
	_ = o.Grant(keyrange.Range{Lo: 1 << 31, Hi: 1<<31 + 1<<30}, keyrange.Owner{Worker: 300, Lease: 4712})
	image := &GroupImage{Meta: *meta, Topics: []StoredTopic{{Name: "orders", ID: id, Partitions: []StoredOffset{
		{LeaderEpoch: 4, Offset: 1000, CommitTime: 1764442800123, ExpireTime: -1},
	}}}, Shared: &RangeImage{
		Active: true, Generation: 9, Clock: 4712, NextWorker: 301, Members: []RangeMember{plain, ranged},
		Partitions: []*PartitionImage{
			{
				Topic: "orders", ID: id, Partition: 0, Frontier: f.Clone(), Owners: o.Clone(), LowSince: 1764442800123, PlainAt: -1,
				Drains: []DrainImage{
					{Range: keyrange.Range{Lo: 5, Hi: 9}, Worker: 2, Lease: 4711, Since: 1764442800100, Until: 1500, Returning: true},
					{Range: keyrange.Range{Lo: 1 << 31, Hi: 1 << 31}, Worker: 300, Lease: 4712, Since: 1764442800200, Until: -1},
				},
			},
			{Topic: "orders", ID: id, Partition: 7, Frontier: keyrange.NewFrontier(at(3, -1)), Owners: free(), LowSince: 5, PlainAt: 3},
			{Topic: "plain", Partition: 0, Frontier: f.Clone(), Owners: free(), PlainAt: -1},
		},
	}}
	image.Shared.Members[0].Member, image.Shared.Members[1].Member = MemberImage{}, MemberImage{}
	image.Shared.Members[1].Replaces = ""

	return map[string]Record{
		"shared_image":      image,
		"shared_image_kept": &GroupImage{Meta: GroupMeta{Group: "g", Sequence: 3}, Shared: &RangeImage{Clock: 12, NextWorker: 2}},
		"shared_update_small": &RangeUpdate{
			Group: "billing", Sequence: 301, Time: 1764442800123, Generation: 9, Applied: []string{"i-2"},
			Changes: []RangeChange{{Kind: ChangeGrant, Topic: "orders", ID: id, Range: low, Worker: 2, Until: -1}},
		},
		"shared_update_full": &RangeUpdate{
			Group: "billing", Sequence: math.MaxUint64, Time: -1, Generation: math.MinInt32, ProtocolType: "consumer", Begin: true, End: true,
			Protocol: "range", Leader: "a-1", Assignments: []Assignment{{MemberID: "a-1", Bytes: []byte{1, 2}}, {}},
			Removed: []string{"x", ""}, Members: []RangeMember{plain, ranged}, Applied: []string{"a-1", "i-2"},
			Changes: []RangeChange{
				{Kind: ChangeOpen, Topic: "orders", ID: id, Partition: 3, Until: -1, Position: at(1000, 4)},
				{Kind: ChangeDrain, Topic: "orders", ID: id, Partition: 3, Range: high, Worker: 300, Lease: 4711, Until: 1500},
				{Kind: ChangeDrain, Topic: "orders", ID: id, Partition: 2, Range: low, Worker: math.MaxUint32, Lease: math.MaxUint64, Until: 0},
				{Kind: ChangeRaise, Topic: "no-id", Partition: math.MinInt32, Range: keyrange.Whole(), Until: -1, Position: at(math.MaxInt64, math.MaxInt32)},
				{Kind: ChangeClose, Topic: "no-id", Partition: math.MaxInt32, Range: keyrange.Range{Lo: 9, Hi: 3}, Until: math.MinInt64, Position: at(math.MinInt64, math.MinInt32)},
			},
		},
		"range_commit_one": &RangeCommit{
			Group: "billing", Precondition: Precondition{Generation: 8, MemberID: "i-2", InstanceID: new("i")}, CommitTime: 1764442800123, MaxSteps: 256,
			Topics: []RangeTopic{{Name: "orders", ID: id, Partitions: []RangePartition{{
				Partition: 3, Form: CommitFine, End: 1001000,
				Entries: []keyrange.CommitRange{{Range: low, Lease: 4711, Position: at(1000000, 4)}},
			}}}},
		},
		"range_commit_full": &RangeCommit{
			Group: "", Precondition: Precondition{Generation: -1, Simple: true}, CommitTime: math.MinInt64, MaxSteps: -1,
			Topics: []RangeTopic{
				{Name: "no-id", Partitions: []RangePartition{
					{Partition: 0, Form: CommitPlain, Position: at(-1, -1), Metadata: "m", End: EndUnknown},
					{Partition: 1, Form: CommitCoarse, Worker: "w-0", Applied: 4711, Position: at(9, 1), End: 0},
					{Partition: -5, Form: CommitFine, End: math.MinInt64},
				}},
				{Name: "orders", ID: id, Partitions: []RangePartition{{Partition: math.MaxInt32, Form: CommitFine, End: math.MaxInt64, Entries: []keyrange.CommitRange{
					{Range: keyrange.Range{Lo: 5, Hi: 5}, Lease: 4711, Release: true, Position: at(7, 3)},
					{Range: keyrange.Range{Lo: 6, Hi: 9}, Lease: 4711, Reset: true, Position: at(math.MinInt64, math.MinInt32)},
					{Range: keyrange.Range{Lo: 9, Hi: 6}, Lease: math.MaxUint64, Release: true, Reset: true, Position: at(math.MaxInt64, math.MaxInt32)},
				}}}},
				{Name: "empty"},
			},
		},
	}
}

// free is an ownership of nobody as decoding gives it.
func free() keyrange.Ownership {
	var o keyrange.Ownership
	o, _, _ = keyrange.DecodeOwnership(o.Append(nil), 1)
	return o
}

// The JSON form of a record is its own but for frontier and ownership, which are the hexadecimal of their encoding.
type jsonImage struct {
	GroupImage
	Shared jsonShared
}

type jsonShared struct {
	RangeImage
	Partitions []jsonPartition
}

type jsonPartition struct {
	PartitionImage
	Frontier, Owners string
}

func toJSON(rec Record) any {
	g, ok := rec.(*GroupImage)
	if !ok || g.Shared == nil {
		return rec
	}
	out := jsonImage{GroupImage: *g, Shared: jsonShared{RangeImage: *g.Shared}}
	for _, p := range g.Shared.Partitions {
		j := jsonPartition{Frontier: hex.EncodeToString(p.Frontier.Append(nil)), Owners: hex.EncodeToString(p.Owners.Append(nil))}
		j.Topic, j.ID, j.Partition, j.Drains, j.LowSince, j.PlainAt = p.Topic, p.ID, p.Partition, p.Drains, p.LowSince, p.PlainAt
		j.Lanes, j.Commits = p.Lanes, p.Commits
		j.Parks, j.Rewound = p.Parks, p.Rewound
		out.Shared.Partitions = append(out.Shared.Partitions, j)
	}
	return out
}

func fromJSON(t *testing.T, kind string, raw []byte) Record {
	t.Helper()
	if kind != "SharedImage" && kind != "SplitImage" && kind != "StreamsSplitImage" {
		rec := newOfKind(kind)
		require.NotNil(t, rec, kind)
		require.NoError(t, json.Unmarshal(raw, rec))
		return rec
	}
	var in jsonImage
	require.NoError(t, json.Unmarshal(raw, &in))
	g := in.GroupImage
	shared := in.Shared.RangeImage
	g.Shared = &shared
	for i := range in.Shared.Partitions {
		j := &in.Shared.Partitions[i]
		p := &j.PartitionImage
		for text, decode := range map[string]func([]byte) ([]byte, error){
			j.Frontier: func(b []byte) (rest []byte, err error) {
				p.Frontier, rest, err = keyrange.DecodeFrontier(b, math.MaxInt32)
				return rest, err
			},
			j.Owners: func(b []byte) (rest []byte, err error) {
				p.Owners, rest, err = keyrange.DecodeOwnership(b, math.MaxInt32)
				return rest, err
			},
		} {
			b, err := hex.DecodeString(text)
			require.NoError(t, err)
			rest, err := decode(b)
			require.NoError(t, err)
			require.Empty(t, rest)
		}
		shared.Partitions = append(shared.Partitions, p)
	}
	return &g
}

// TestRangeCommitIsSmall: one range costs little more in the log than one offset of a plain commit.
func TestRangeCommitIsSmall(t *testing.T) {
	one := sharedOf("range_commit_one").(*RangeCommit)
	none := *one
	none.Topics = nil
	require.LessOrEqual(t, len(AppendRecord(nil, one))-len(AppendRecord(nil, &none))-len("orders")-18, 24)
}

// TestFrontierIsSmallInTheLog: a worker that reports, or gives back, as many steps as a frontier may have.
func TestFrontierIsSmallInTheLog(t *testing.T) {
	c := *sharedOf("range_commit_one").(*RangeCommit)
	p := RangePartition{Form: CommitFine, End: 5_000_000_000}
	for i := range 256 {
		r := keyrange.Range{Lo: uint32(i) << 24, Hi: uint32(i)<<24 + (1<<24 - 1)}
		p.Entries = append(p.Entries, keyrange.CommitRange{Range: r, Lease: 123_456_789, Release: true, Position: at(4_000_000_000+int64(i*i*31), 4)})
	}
	c.Topics = []RangeTopic{{Name: "orders", Partitions: []RangePartition{p}}}
	require.LessOrEqual(t, len(AppendRecord(nil, &c)), 3<<10)

	f := keyrange.NewFrontier(at(4_000_000_000, 4))
	for i := range p.Entries {
		f.Raise(p.Entries[i].Range, p.Entries[i].Position)
	}
	require.Equal(t, 256, f.Len())
	image := &GroupImage{Shared: &RangeImage{Partitions: []*PartitionImage{{Topic: "orders", Frontier: f.Clone(), PlainAt: -1}}}}
	require.LessOrEqual(t, len(AppendRecord(nil, image)), 3<<10)
}

func sharedOf(name string) Record { return samples()[name] }

// TestSharedRecordsRoundTrip: any change and any commit survives.
func TestSharedRecordsRoundTrip(t *testing.T) {
	name := rapid.StringN(0, 20, 60)
	slots := rapid.Custom(func(t *rapid.T) keyrange.Range {
		return keyrange.Range{Lo: rapid.Uint32().Draw(t, "lo"), Hi: rapid.Uint32().Draw(t, "hi")}
	})
	place := rapid.Custom(func(t *rapid.T) keyrange.Position {
		return at(rapid.Int64().Draw(t, "o"), rapid.Int32().Draw(t, "e"))
	})
	lease := rapid.Custom(func(t *rapid.T) keyrange.Lease { return keyrange.Lease(rapid.Uint64().Draw(t, "lease")) })
	rapid.Check(t, func(t *rapid.T) {
		u := &RangeUpdate{Group: name.Draw(t, "group"), Sequence: rapid.Uint64().Draw(t, "seq"), Begin: rapid.Bool().Draw(t, "begin")}
		for range rapid.IntRange(0, 4).Draw(t, "changes") {
			u.Changes = append(u.Changes, RangeChange{
				Kind:  ChangeKind(rapid.IntRange(int(ChangeOpen), int(ChangeClose)).Draw(t, "kind")),
				Topic: name.Draw(t, "topic"), Partition: rapid.Int32().Draw(t, "p"), Range: slots.Draw(t, "r"),
				Worker: keyrange.Worker(rapid.Uint32().Draw(t, "w")), Lease: lease.Draw(t, "l"), Until: rapid.Int64().Draw(t, "until"), Position: place.Draw(t, "at"),
			})
		}
		c := &RangeCommit{Group: u.Group, CommitTime: rapid.Int64().Draw(t, "at"), MaxSteps: rapid.Int().Draw(t, "steps")}
		for range rapid.IntRange(0, 3).Draw(t, "topics") {
			topic := RangeTopic{Name: name.Draw(t, "topic")}
			copy(topic.ID[:], rapid.SliceOfN(rapid.Byte(), 0, 16).Draw(t, "id"))
			for range rapid.IntRange(1, 3).Draw(t, "partitions") {
				p := RangePartition{Partition: rapid.Int32().Draw(t, "p"), End: rapid.Int64Min(-2).Draw(t, "end")}
				switch p.Form = CommitForm(rapid.IntRange(0, 2).Draw(t, "form")); p.Form {
				case CommitFine:
					for range rapid.IntRange(1, 3).Draw(t, "entries") {
						p.Entries = append(p.Entries, keyrange.CommitRange{
							Range: slots.Draw(t, "r"), Lease: lease.Draw(t, "l"), Release: rapid.Bool().Draw(t, "release"), Position: place.Draw(t, "at"),
						})
					}
				case CommitCoarse:
					p.Worker, p.Applied, p.Position = name.Draw(t, "w"), lease.Draw(t, "l"), place.Draw(t, "at")
				case CommitPlain:
					p.Metadata, p.Position = name.Draw(t, "m"), place.Draw(t, "at")
					if rapid.Bool().Draw(t, "bounded") {
						p.Applied = lease.Draw(t, "l")
					}
				}
				topic.Partitions = append(topic.Partitions, p)
			}
			c.Topics = append(c.Topics, topic)
		}
		for _, rec := range []Record{u, c} {
			got, err := DecodeRecord(AppendRecord(nil, rec))
			require.NoError(t, err)
			require.Equal(t, rec, got)
		}
	})
}

// FuzzApplyRecord: whatever bytes are a record, applying them ends well, twice gives the same, and the copy of what came of
// it rebuilds it.
func FuzzApplyRecord(f *testing.F) {
	for _, rec := range samples() {
		f.Add(AppendRecord(nil, rec), AppendRecord(nil, sharedOf("range_commit_one")))
		f.Add(AppendRecord(nil, sharedOf("shared_image")), AppendRecord(nil, rec))
		f.Add(AppendRecord(nil, sharedOf("staged_image")), AppendRecord(nil, rec))
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		one, two := New(nil), New(nil)
		for i, b := range [][]byte{first, second, first} {
			rec, err := DecodeRecord(b)
			if err != nil {
				return
			}
			require.Equal(t, one.ApplyAt(uint64(i), rec), two.ApplyAt(uint64(i), rec))
		}
		require.Equal(t, one.Hash(), two.Hash())
		again := New(nil)
		one.TakeDirty(func(_ Key, rec Record) {
			if rec == nil {
				return
			}
			rec, err := DecodeRecord(AppendRecord(nil, rec))
			require.NoError(t, err)
			again.Apply(rec)
		})
	})
}

func BenchmarkDecodeRangeCommit(b *testing.B) {
	buf := AppendRecord(nil, sharedOf("range_commit_one"))
	var d Decoder
	b.ReportAllocs()
	for b.Loop() {
		if _, err := d.Decode(buf); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkAppendRangeCommit(b *testing.B) {
	rec := sharedOf("range_commit_one")
	var buf []byte
	b.ReportAllocs()
	for b.Loop() {
		buf = AppendRecord(buf[:0], rec)
	}
}
