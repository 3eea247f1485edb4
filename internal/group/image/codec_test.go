package image

import (
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
)

var update = flag.Bool("update", false, "write the files that testdata/records lacks")

const goldenDir = "../../../testdata/records"

// samples has a record of each kind in its plain form and in one that uses every field.
func samples() map[string]Record {
	id := TopicID{0x10, 0x11, 0x12, 0x13, 0x14, 0x15, 0x16, 0x17, 0x18, 0x19, 0x1a, 0x1b, 0x1c, 0x1d, 0x1e, 0x1f}
	meta := GroupMeta{
		Group: "billing", Sequence: 300, Phase: PhaseStable, Generation: 7, ProtocolType: "consumer", Protocol: "range",
		Leader: "a-1", StateTime: 1764442800123,
		Members: []MemberImage{{
			MemberID: "a-1", Client: Client{ID: "a", Host: "/127.0.0.1"}, SessionTimeout: 45000, RebalanceTimeout: 300000,
			Protocols:  []Protocol{{Name: "range", Metadata: []byte{0, 1, 2}}, {Name: "sticky"}},
			Assignment: []byte{9, 8, 7},
		}, {
			MemberID: "i-2", InstanceID: new("i"), SessionTimeout: -1, RebalanceTimeout: math.MaxInt32,
			Protocols: []Protocol{{Name: "range", Metadata: []byte("x")}},
		}},
	}
	ten := OffsetTopic{Name: "orders", ID: id}
	for p := range int32(10) {
		ten.Partitions = append(ten.Partitions, OffsetPartition{Partition: p, LeaderEpoch: 4, Offset: 1_000_000 + int64(p)})
	}
	all := map[string]Record{
		"offset_commit_ten": &OffsetCommit{
			Group: "billing", Precondition: Precondition{Generation: 7, MemberID: "a-1"}, CommitTime: 1764442800123, ExpireTime: -1,
			Topics: []OffsetTopic{ten},
		},
		"offset_commit_full": &OffsetCommit{
			Group: "billing", Precondition: Precondition{Generation: -1, MemberID: "m", InstanceID: new("")}, CommitTime: -5, ExpireTime: 0,
			Topics: []OffsetTopic{
				{Name: "no-id", Partitions: []OffsetPartition{
					{Partition: math.MaxInt32, LeaderEpoch: -1, Offset: math.MaxInt64, Metadata: "größe"},
					{Partition: math.MinInt32, LeaderEpoch: math.MaxInt32, Offset: math.MinInt64},
					{Partition: 0, LeaderEpoch: math.MinInt32, Offset: -1, Metadata: strings.Repeat("m", 200)},
				}},
				{Name: "", ID: id},
			},
		},
		"offset_commit_simple": &OffsetCommit{
			Group: "", Precondition: Precondition{Generation: -1, Simple: true}, CommitTime: 1, ExpireTime: -1,
			Topics: []OffsetTopic{{Name: "t", Partitions: []OffsetPartition{{LeaderEpoch: -1, Offset: 3}}}},
		},
		"offset_delete": &OffsetDelete{Group: "billing", Topics: []PartitionSet{{Topic: "orders", Partitions: []int32{3, 4, 0}}, {Topic: "t"}}},
		"offset_expire": &OffsetDelete{
			Group: "billing", Topics: []PartitionSet{{Topic: "orders", Partitions: []int32{math.MaxInt32, math.MinInt32}}},
			Expired: true, Before: 1764442800123, DropEmpty: true,
		},
		"link": &Link{Group: "billing", Sequence: 300, Mirrored: true, Deleted: true, LastCommit: 1764442800123, Topics: []LinkedTopic{{
			Name: "orders", Partitions: []LinkedPartition{{Seen: 10, Sent: 12}, {Partition: 1, Seen: -1, Sent: math.MaxInt64}, {Partition: 7, Seen: 5, Sent: -1}},
		}, {Name: "empty"}}},
		"link_terms": &Link{
			Group: "billing", Sequence: 2, Looked: true, Terms: LinkTerms{Claim: ClaimNone, CopiedCommit: 1764442800123, RetainedSince: 1764442801000},
			Topics: []LinkedTopic{{Name: "orders", Partitions: []LinkedPartition{{Seen: 10, Sent: SentIgnored}}}},
		},
		"link_looked":      &Link{Group: "billing", Sequence: 2, Looked: true, Topics: []LinkedTopic{{Name: "orders", Partitions: []LinkedPartition{{Seen: 10, Sent: -1}}}}},
		"link_drop":        &Link{Group: "billing", Sequence: 301, Drop: true},
		"offset_adopt":     &OffsetAdopt{Group: "billing", CommitTime: 1764442800123, Topics: []OffsetTopic{ten}},
		"group_meta":       &meta,
		"group_meta_empty": &GroupMeta{Group: "g", Sequence: 1},
		"group_delete":     &GroupDelete{Group: "billing"},
		"topic_upsert":     &TopicUpsert{Name: "orders", ID: id, Partitions: 6},
		"topic_drop":       &TopicDrop{Name: "orders", ID: id},
		"offset_rest": &OffsetRest{Group: "billing", Topics: []RestedTopic{{
			Name: "orders.x8", ID: id, Partitions: []RestedPartition{
				{Partition: 0, From: 10, To: 1000, LeaderEpoch: 4}, {Partition: 1, From: 0, To: math.MaxInt64, LeaderEpoch: -1}, {Partition: 7, From: 5, To: 6},
			},
		}, {Name: "empty"}}},
		"offset_set": &OffsetRest{Group: "billing", Set: true, Topics: []RestedTopic{{
			Name: "orders.x8", ID: id, Partitions: []RestedPartition{{Partition: 2, From: -1, To: 1000, LeaderEpoch: 4}, {Partition: 3, From: 900, To: 850, LeaderEpoch: 3}},
		}}},
		"group_image": &GroupImage{Meta: meta, Topics: []StoredTopic{{
			Name: "orders", ID: id,
			Partitions: []StoredOffset{
				{Partition: 0, LeaderEpoch: 4, Offset: 10, CommitTime: 1764442800123, ExpireTime: -1},
				{Partition: 1, LeaderEpoch: 4, Offset: 11, Metadata: "m", CommitTime: 1764442800120, ExpireTime: math.MaxInt64},
				{Partition: 9, LeaderEpoch: -1, Offset: 12, CommitTime: math.MinInt64, ExpireTime: 5},
			},
		}, {Name: "empty"}}},
	}
	all["scaled_app"] = scaledAppSample()
	all["scaled_app_later"] = laterScaledAppSample()
	all["scaled_app_parted"] = partedScaledAppSample()
	all["scaled_app_undoing"] = undoingScaledAppSample()
	ordered := scaledAppSample()
	ordered.Inputs[0].Ordered = true
	all["scaled_app_ordered"] = ordered
	checked := scaledAppSample()
	checked.Refused = "billing-hourly-changelog"
	checked.Releases = scale.Releases{
		Checked:   scale.Traits{{Kind: scale.Reads, Name: "orders"}, {Kind: scale.Joins, Topics: []string{"names", "orders"}}},
		Unchecked: scale.Traits{{Kind: scale.Stores, Name: "billing-sums-changelog"}}, Described: true, RefusedBy: "member", RefusedIn: 7,
	}
	all["scaled_app_checked"] = checked
	fed := scaledAppSample()
	fed.Releases.Checked = scale.Traits{{Kind: scale.Feeds, Name: "hourly", Topics: []string{"orders"}}}
	all["scaled_app_fed"] = fed
	all["home"] = homeSample()
	marked := homeSample()
	marked.Mark = 1764442700000123456
	all["home_marked"] = marked
	maps.Copy(all, sharedSamples(id, &meta))
	maps.Copy(all, txnSamples(id, all))
	maps.Copy(all, consumerSamples(id, all))
	maps.Copy(all, laneSamples(id, all))
	maps.Copy(all, parkSamples(id, all))
	maps.Copy(all, positionSamples(id, all))
	maps.Copy(all, streamsSamples(id, all))
	maps.Copy(all, advanceSamples(id, &meta))
	return all
}

// golden is one file of testdata/records.
type golden struct {
	Kind   string          `json:"kind"`
	Record json.RawMessage `json:"record"`
	Hex    string          `json:"hex"`
}

func newOfKind(kind string) Record {
	switch kind {
	case "OffsetCommit":
		return new(OffsetCommit)
	case "OffsetDelete":
		return new(OffsetDelete)
	case "GroupMeta":
		return new(GroupMeta)
	case "LaneLevel":
		return new(LaneLevel)
	case "PauseUpdate":
		return new(PauseUpdate)
	case "ViewStarts":
		return new(ViewStarts)
	case "PositionUpdate":
		return new(PositionUpdate)
	case "ParkUpdate":
		return new(ParkUpdate)
	case "GroupDelete":
		return new(GroupDelete)
	case "Link":
		return new(Link)
	case "OffsetAdopt":
		return new(OffsetAdopt)
	case "TopicUpsert":
		return new(TopicUpsert)
	case "TopicDrop":
		return new(TopicDrop)
	case "TxnStage":
		return new(TxnStage)
	case "TxnEnd":
		return new(TxnEnd)
	case "ConsumerUpdate":
		return new(ConsumerUpdate)
	case "StreamsUpdate":
		return new(StreamsUpdate)
	case "GroupImage", "StagedImage", "ConsumerImage", "StreamsImage":
		return new(GroupImage)
	case "SharedUpdate":
		return new(RangeUpdate)
	case "RangeCommit":
		return new(RangeCommit)
	case "LaneOrder":
		return new(LaneOrder)
	case "LaneDiff":
		return new(LaneDiff)
	case "LaneTable":
		return new(LaneTable)
	case "Home":
		return new(Home)
	case "ScaledApp":
		return new(ScaledApp)
	case "LaneGuard":
		return new(LaneTrust)
	case "LaneSwitch":
		return new(LaneSwitch)
	case "OffsetRest":
		return new(OffsetRest)
	}
	return nil
}

func kindOf(r Record) string {
	if g, ok := r.(*GroupImage); ok && g.Streams != nil && g.Shared.isSplit() {
		return "StreamsSplitImage"
	}
	if g, ok := r.(*GroupImage); ok && g.Streams != nil {
		return "StreamsImage"
	}
	if g, ok := r.(*GroupImage); ok && g.Shared.isSplit() {
		return "SplitImage"
	}
	if g, ok := r.(*GroupImage); ok && g.Consumers != nil {
		return "ConsumerImage"
	}
	if g, ok := r.(*GroupImage); ok && g.Staged != nil {
		return "StagedImage"
	}
	if g, ok := r.(*GroupImage); ok && g.Shared != nil {
		return "SharedImage"
	}
	if _, ok := r.(*RangeUpdate); ok {
		return "SharedUpdate" // as the golden files have it
	}
	if _, ok := r.(*LaneTrust); ok {
		return "LaneGuard" // likewise
	}
	return strings.TrimPrefix(fmt.Sprintf("%T", r), "*image.")
}

// TestGoldenRecords: the bytes of every format that a release has written stay readable, and what is written today does
// not change unnoticed.
func TestGoldenRecords(t *testing.T) {
	if *update {
		for name, rec := range samples() {
			if _, err := os.Stat(filepath.Join(goldenDir, name+".json")); err == nil {
				continue // a release may have written these bytes
			}
			js, err := json.Marshal(toJSON(rec))
			require.NoError(t, err)
			out, err := json.MarshalIndent(golden{kindOf(rec), js, hex.EncodeToString(AppendRecord(nil, rec))}, "", "  ")
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(filepath.Join(goldenDir, name+".json"), append(out, '\n'), 0o644))
		}
	}
	files, err := filepath.Glob(filepath.Join(goldenDir, "*.json"))
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(files), len(samples()))
	seen := map[string]bool{}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			raw, err := os.ReadFile(file)
			require.NoError(t, err)
			var g golden
			require.NoError(t, json.Unmarshal(raw, &g))
			want := fromJSON(t, g.Kind, g.Record)
			b, err := hex.DecodeString(g.Hex)
			require.NoError(t, err)

			got, err := DecodeRecord(b)
			require.NoError(t, err)
			require.Equal(t, want, got)
			require.Equal(t, g.Hex, hex.EncodeToString(AppendRecord(nil, want)))
			seen[g.Kind] = true
		})
	}
	require.Len(t, seen, 34, "a golden record of each kind")
}

// TestCommitIsSmall: the log holds little else than commits.
func TestCommitIsSmall(t *testing.T) {
	c := samples()["offset_commit_ten"].(*OffsetCommit)
	ten := len(AppendRecord(nil, c))
	none := *c
	none.Topics = nil
	require.LessOrEqual(t, ten-len(AppendRecord(nil, &none))-len("orders")-16, 10*10)
}

func TestEveryCutOfARecordIsAnError(t *testing.T) {
	for name, rec := range samples() {
		b := AppendRecord(nil, rec)
		for n := range b {
			_, err := DecodeRecord(b[:n])
			require.Error(t, err, "%s cut to %d of %d bytes", name, n, len(b))
		}
		_, err := DecodeRecord(append(b, 0))
		require.ErrorIs(t, err, codec.ErrTrailing, name)
	}
}

func TestUnknownFormatAndKindAreToldApartFromDamage(t *testing.T) {
	for _, b := range [][]byte{{2, codec.KindOffsetCommit, 0}, {0}, {255, 1}, {codec.Format, 99}, {codec.Format, 0}} {
		_, err := DecodeRecord(b)
		require.ErrorIs(t, err, ErrRecordFormat, "% x", b)
	}
	for _, b := range [][]byte{nil, {codec.Format}, {codec.Format, codec.KindGroupDelete}, {codec.Format, codec.KindGroupDelete, 200}} {
		_, err := DecodeRecord(b)
		require.Error(t, err)
		require.NotErrorIs(t, err, ErrRecordFormat, "% x", b)
	}
}

// TestCountsAreNotTrusted: a record of a few bytes that promises billions of partitions is refused before anything is
// allocated for them.
func TestCountsAreNotTrusted(t *testing.T) {
	huge := []byte{0xff, 0xff, 0xff, 0xff, 0x0f}
	for kind := byte(codec.KindOffsetCommit); kind <= codec.KindConsumerImage; kind++ {
		for pad := range 24 {
			b := append([]byte{codec.Format, kind}, make([]byte, pad)...)
			b = append(b, huge...)
			allocated := testing.AllocsPerRun(1, func() { _, _ = DecodeRecord(b) })
			require.Less(t, allocated, 40.0)
		}
	}
}

func TestKeys(t *testing.T) {
	for _, k := range []Key{{Kind: KindGroup, Name: "g"}, {Kind: KindTopic, Name: ""}} {
		got, err := DecodeKey(AppendKey(nil, k))
		require.NoError(t, err)
		require.Equal(t, k, got)
	}
	for _, b := range [][]byte{nil, {0, 'a'}, {3}} {
		_, err := DecodeKey(b)
		require.Error(t, err)
	}
}

// TestDecoderSharesNames: what comes again is not allocated again.
func TestDecoderSharesNames(t *testing.T) {
	b := AppendRecord(nil, samples()["offset_commit_ten"])
	var d Decoder
	_, err := d.Decode(b)
	require.NoError(t, err)
	require.LessOrEqual(t, testing.AllocsPerRun(100, func() { _, _ = d.Decode(b) }), 3.0)
}

// TestRecordsRoundTrip: any commit and any image survives.
func TestRecordsRoundTrip(t *testing.T) {
	name := rapid.StringN(0, 20, 60)
	part := rapid.Custom(func(t *rapid.T) OffsetPartition {
		return OffsetPartition{
			Partition: rapid.Int32().Draw(t, "p"), LeaderEpoch: rapid.Int32().Draw(t, "e"), Offset: rapid.Int64().Draw(t, "o"),
			Metadata: name.Draw(t, "m"),
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		c := &OffsetCommit{
			Group: name.Draw(t, "group"),
			Precondition: Precondition{
				Generation: rapid.Int32().Draw(t, "gen"), MemberID: name.Draw(t, "member"),
				InstanceID: rapid.Ptr(name, true).Draw(t, "instance"), Simple: rapid.Bool().Draw(t, "simple"),
			},
			CommitTime: rapid.Int64().Draw(t, "at"), ExpireTime: rapid.Int64().Draw(t, "expire"),
		}
		g := &GroupImage{Meta: GroupMeta{Group: c.Group, Sequence: rapid.Uint64().Draw(t, "seq")}}
		for range rapid.IntRange(0, 3).Draw(t, "topics") {
			topic := OffsetTopic{Name: name.Draw(t, "topic"), Partitions: rapid.SliceOfN(part, 1, 5).Draw(t, "ps")}
			copy(topic.ID[:], rapid.SliceOfN(rapid.Byte(), 0, 16).Draw(t, "id"))
			c.Topics = append(c.Topics, topic)
			st := StoredTopic{Name: topic.Name, ID: topic.ID}
			for _, p := range topic.Partitions {
				st.Partitions = append(st.Partitions, StoredOffset{
					OffsetPartition: p, CommitTime: rapid.Int64().Draw(t, "ct"), ExpireTime: rapid.Int64().Draw(t, "et"),
				})
			}
			g.Topics = append(g.Topics, st)
		}
		for _, rec := range []Record{c, g} {
			got, err := DecodeRecord(AppendRecord(nil, rec))
			require.NoError(t, err)
			require.Equal(t, rec, got)
		}
	})
}

func FuzzDecodeRecord(f *testing.F) {
	for _, rec := range samples() {
		f.Add(AppendRecord(nil, rec))
	}
	f.Add([]byte{codec.Format, codec.KindOffsetCommit, 0, 0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, b []byte) {
		rec, err := DecodeRecord(b)
		if err != nil {
			return
		}
		again := AppendRecord(nil, rec)
		rec2, err := DecodeRecord(again)
		require.NoError(t, err)
		require.Equal(t, rec, rec2)
		require.Equal(t, again, AppendRecord(nil, rec2))
	})
}

func BenchmarkAppendCommit(b *testing.B) {
	rec := samples()["offset_commit_ten"]
	var buf []byte
	b.ReportAllocs()
	for b.Loop() {
		buf = AppendRecord(buf[:0], rec)
	}
}

func BenchmarkDecodeCommit(b *testing.B) {
	buf := AppendRecord(nil, samples()["offset_commit_ten"])
	var d Decoder
	b.ReportAllocs()
	for b.Loop() {
		if _, err := d.Decode(buf); err != nil {
			b.Fatal(err)
		}
	}
}

func TestRecordsOfGroupsAreNotTakenForOthers(t *testing.T) {
	for name, rec := range samples() {
		b := AppendRecord(nil, rec)
		require.False(t, nodes.IsRecord(b) || view.IsRecord(b), name)
	}
}
