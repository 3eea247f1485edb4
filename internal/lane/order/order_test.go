package order

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

func TestSlotsAreAFormat(t *testing.T) {
	invoice := Rule{By: Header, Header: "invoice", Together: true}
	header := func(name string) []byte { return map[string][]byte{"invoice": []byte("17")}[name] }
	for _, c := range []struct {
		rule Rule
		key  []byte
		want uint32
	}{
		{Rule{}, []byte("k"), keyrange.Slot([]byte("k"), 0)},
		{Rule{}, nil, keyrange.Slot(nil, 3)},
		{Default, []byte("k"), keyrange.Slot([]byte("k"), 0)},
		{Default, nil, 0xe0e0e0e0},
		{invoice, []byte("k"), keyrange.Slot([]byte("17"), 0)},
		{Rule{By: Header, Header: "other", Together: true}, []byte("k"), 0xe0e0e0e0},
		{Rule{By: Header, Header: "other"}, []byte("k"), keyrange.Slot(nil, 3)},
		{Rule{By: None}, []byte("k"), 0xdaa66d2b},
	} {
		require.Equal(t, c.want, c.rule.Slot(c.rule.Value(c.key, header), 3), "%v, key %q", c.rule, c.key)
	}
}

func TestNoOrderFillsLanesEvenlyWhateverTheStride(t *testing.T) {
	for _, stride := range []int64{1, 2, 3, 4, 8, 11, 101} {
		var lanes [16]int
		for i := range int64(1600) {
			lanes[Rule{By: None}.Slot(nil, 1<<40+i*stride)>>28]++
		}
		for _, n := range lanes {
			require.InDelta(t, 100, n, 6, "stride %d", stride)
		}
	}
}

func TestParseRefusesWhatIsNoOrder(t *testing.T) {
	for _, by := range []string{"Key", "header", "header:", "header:\xff", "header:" + strings.Repeat("x", MaxHeaderBytes+1), "value"} {
		_, err := Parse(by, false)
		require.Error(t, err, by)
	}
}

func FuzzText(f *testing.F) {
	for _, text := range []string{"key", "spread,key", "none", "spread,none", "header:a,b", "spread,header:spread,", ""} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var r Rule
		if r.UnmarshalText([]byte(text)) == nil {
			require.Equal(t, text, r.String())
		}
	})
}
