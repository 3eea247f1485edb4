package view_test

import (
	"encoding/hex"
	"encoding/json"
	"flag"
	"math"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/view"
)

func viewsSample() *view.Image {
	return &view.Image{Sequence: 300, Views: []view.View{
		{
			Name: "orders.x8", ID: [16]byte{0x10, 0x11, 0x12, 0x13, 0x14, 0x15, 0x16, 0x17, 0x18, 0x19, 0x1a, 0x1b, 0x1c, 0x1d, 0x1e, 0x1f},
			Topic: "orders", TopicID: [16]byte{0x20, 0x21, 0x22, 0x23, 0x24, 0x25, 0x26, 0x27, 0x28, 0x29, 0x2a, 0x2b, 0x2c, 0x2d, 0x2e, 0x2f},
			Partitions: 3, Factor: 8,
		},
		{Name: "orders.x9", ID: [16]byte{15: 1}, Topic: "orders", TopicID: [16]byte{1}, Partitions: 1, Factor: math.MaxInt32},
	}}
}

// updatedSample comes of the update of a view whose topic had two partitions.
func updatedSample() *view.Image {
	im := viewsSample()
	im.Update = &view.Update{Name: "orders.x8", ID: [16]byte{15: 9}, Partitions: 2, Starts: []int64{0, 300, 7}}
	return im
}

// grownSample comes of the second growth of a view.
func grownSample() *view.Image {
	im := viewsSample()
	im.Views[0].Growths = []view.Growth{{Partitions: 4, Factor: 8, First: 24}, {Partitions: 6, Factor: 8, First: 32}}
	im.Views[1].FailOnDataLoss = true
	im.Grown = &view.Grown{Name: "orders.x8", Starts: []int64{0, 300}}
	return im
}

// renumberedSample comes of renumbering a view that had grown.
func renumberedSample() *view.Image {
	im := updatedSample()
	im.Update.Partitions, im.Update.Growths = 1, []view.Growth{{Partitions: 3, Factor: 8, First: 8}}
	return im
}

// listedSample has a listed view, and one with both settings.
func listedSample() *view.Image {
	im := viewsSample()
	im.Views[0].Listed = true
	im.Views[1].Listed, im.Views[1].FailOnDataLoss = true, true
	return im
}

// TestGoldenViews: as TestGoldenRecords.
func TestGoldenViews(t *testing.T) {
	goldenViews(t, "two", viewsSample())
	goldenViews(t, "updated", updatedSample())
	goldenViews(t, "grown", grownSample())
	goldenViews(t, "renumbered", renumberedSample())
	goldenViews(t, "listed", listedSample())
}

func TestOnlyGrowthAndSettingsNeedTheNewKind(t *testing.T) {
	set := viewsSample()
	set.Views[0].FailOnDataLoss = true
	for _, c := range []struct {
		im       *view.Image
		kind     byte
		ofGroups bool
	}{
		{viewsSample(), codec.KindViews, false},
		{updatedSample(), codec.KindViewsUpdated, true},
		{set, codec.KindViewsExtended, false},
		{listedSample().Without("orders.x9"), codec.KindViewsExtended, false},
		{grownSample(), codec.KindViewsExtended, true},
		{renumberedSample(), codec.KindViewsExtended, true},
		{grownSample().Without("orders.x9"), codec.KindViewsExtended, false},
		{grownSample().Without("orders.x9").Without("orders.x8"), codec.KindViews, false},
	} {
		b := view.Append(nil, c.im)
		require.Equal(t, c.kind, b[1])
		require.Equal(t, c.ofGroups, view.ConcernsGroups(b))
		for n := range b {
			_, err := view.Decode(b[:n])
			require.Error(t, err, "cut to %d of %d bytes", n, len(b))
		}
	}
}

func TestAGrowthConcernsGroups(t *testing.T) {
	im := grownSample()
	rec, err := image.DecodeRecord(view.Append(nil, im))
	require.NoError(t, err)
	require.Equal(t, &image.ViewGrowth{Name: "orders.x8", ID: im.Views[0].ID, First: 32, Size: 48, Starts: []int64{0, 300}}, rec)
	for _, change := range []func(im *view.Image){
		func(im *view.Image) { im.Grown.Name = "ghost" },
		func(im *view.Image) { im.Grown.Name = "orders.x9" },
		func(im *view.Image) { im.Grown.Starts = nil },
		func(im *view.Image) { im.Views[0].Growths[1].Partitions = 4 },
		func(im *view.Image) { im.Views[0].Growths[0].Factor = 0 },
		func(im *view.Image) { im.Views[0].Growths[1].Partitions = math.MaxInt32 },
	} {
		im := grownSample()
		change(im)
		_, err := image.DecodeRecord(view.Append(nil, im))
		require.ErrorIs(t, err, codec.ErrRange)
	}
}

// TestUnknownSettingsAreNotPassedOver: a later release has written them.
func TestUnknownSettingsAreNotPassedOver(t *testing.T) {
	b := view.Append(nil, grownSample().Without("orders.x8"))
	b[len(b)-2] |= 4 // the flags of the last view
	_, err := view.Decode(b)
	require.ErrorIs(t, err, codec.ErrFormat)
}

func goldenViews(t *testing.T, name string, im *view.Image) {
	t.Helper()
	const dir = "../../testdata/views"
	type golden struct {
		Image *view.Image `json:"image"`
		Hex   string      `json:"hex"`
	}
	if *update {
		out, err := json.MarshalIndent(golden{im, hex.EncodeToString(view.Append(nil, im))}, "", "  ")
		require.NoError(t, err)
		require.NoError(t, os.MkdirAll(dir, 0o755))
		require.NoError(t, os.WriteFile(dir+"/"+name+".json", append(out, '\n'), 0o644))
	}
	raw, err := os.ReadFile(dir + "/" + name + ".json")
	require.NoError(t, err)
	var g golden
	require.NoError(t, json.Unmarshal(raw, &g))
	b, err := hex.DecodeString(g.Hex)
	require.NoError(t, err)
	require.True(t, view.IsRecord(b))
	got, err := view.Decode(b)
	require.NoError(t, err)
	require.Equal(t, g.Image, got)
	require.Equal(t, g.Hex, hex.EncodeToString(view.Append(nil, g.Image)))
}

func TestDamagedViews(t *testing.T) {
	b := view.Append(nil, viewsSample())
	for n := range b {
		_, err := view.Decode(b[:n])
		require.Error(t, err, "cut to %d of %d bytes", n, len(b))
	}
	_, err := view.Decode(append(b, 0))
	require.ErrorIs(t, err, codec.ErrTrailing)
	_, err = view.Decode([]byte{codec.Format + 1, codec.KindViews, 0, 0})
	require.ErrorIs(t, err, image.ErrRecordFormat)
	_, err = image.DecodeRecord(b)
	require.ErrorIs(t, err, image.ErrRecordFormat, "a release that takes it for a record of groups stops")
	_, err = image.DecodeKey(view.CopyKey)
	require.Error(t, err)
	for _, change := range []func(v *view.View){
		func(v *view.View) { v.Partitions = 0 },
		func(v *view.View) { v.Factor = 0 },
		func(v *view.View) { v.Factor = math.MaxInt32 },
		func(v *view.View) { v.Name = "z" },
	} {
		im := viewsSample()
		change(&im.Views[0])
		_, err = view.Decode(view.Append(nil, im))
		require.ErrorIs(t, err, codec.ErrRange)
	}
}

// TestAnUpdateConcernsGroups: its record is decoded as one of groups, too.
func TestAnUpdateConcernsGroups(t *testing.T) {
	im := updatedSample()
	b := view.Append(nil, im)
	require.True(t, view.ConcernsGroups(b))
	require.False(t, view.ConcernsGroups(view.Append(nil, viewsSample())))
	rec, err := image.DecodeRecord(b)
	require.NoError(t, err)
	require.Equal(t, &image.ViewUpdate{Name: "orders.x8", From: im.Update.ID, ID: im.Views[0].ID, Size: 24, Partitions: 2, Starts: im.Update.Starts}, rec)
	for n := range b {
		_, err := image.DecodeRecord(b[:n])
		require.Error(t, err, "cut to %d of %d bytes", n, len(b))
	}
	for _, change := range []func(im *view.Image){
		func(im *view.Image) { im.Update.Name = "ghost" },
		func(im *view.Image) { im.Update.Partitions = 0 },
		func(im *view.Image) { im.Update.Partitions = 4 },
		func(im *view.Image) { im.Update.Starts = im.Update.Starts[:2] },
		func(im *view.Image) { im.Views[0].Factor = view.MaxPartitions },
	} {
		im := updatedSample()
		change(im)
		_, err := image.DecodeRecord(view.Append(nil, im))
		require.ErrorIs(t, err, codec.ErrRange)
	}
	im.Update.Starts = nil // another topic
	rec, err = image.DecodeRecord(view.Append(nil, im))
	require.NoError(t, err)
	require.Nil(t, rec.(*image.ViewUpdate).Starts)
}

func FuzzDecodeViews(f *testing.F) {
	f.Add(view.Append(nil, updatedSample()))
	f.Add(view.Append(nil, grownSample()))
	f.Add(view.Append(nil, renumberedSample()))
	f.Add(view.Append(nil, viewsSample()))
	f.Add(view.Append(nil, &view.Image{}))
	f.Fuzz(func(t *testing.T, b []byte) {
		im, err := view.Decode(b)
		if err != nil {
			return
		}
		again, err := view.Decode(view.Append(nil, im))
		require.NoError(t, err)
		require.Equal(t, im, again)
		for i := range im.Views {
			v := &im.Views[i]
			require.Same(t, v, im.Named(v.Name))
			last := v.Size() - 1
			require.Equal(t, last, v.Virtual(v.Real(last), v.Bucket(last).Index))
		}
	})
}

var update = flag.Bool("update", false, "write the golden files anew")
