package description

import (
	_ "embed"
	"encoding/binary"
	"encoding/json"
	"html"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
)

//go:embed testdata/shop.txt
var shop string

func parsed(t *testing.T, text string) *Description {
	t.Helper()
	d, err := Parse([]byte(text))
	require.NoError(t, err)
	return d
}

func TestWhatADescriptionShows(t *testing.T) {
	d := parsed(t, shop)
	require.Equal(t, []string{"hourly-repartition", "names", "orders", "returns"}, d.Inputs())
	require.Equal(t, []string{"hourly-repartition", "results"}, d.Outputs())
	require.Equal(t, []string{"hourly", "names", "seen"}, d.Stores())
	require.Equal(t, []string{"routed"}, d.Unnamed(Sink))
	require.Equal(t, []string{"check", "check stock"}, d.Subtopologies[0].Unknown())
	require.Empty(t, d.Subtopologies[1].Unknown())
	require.Equal(t, []string{"hourly-repartition"}, d.Before("hourly"))
	require.Equal(t, []string{"hourly-repartition", "names"}, d.Meeting("hourly"))
	require.Equal(t, []string{"hourly-repartition", "orders", "returns"}, d.Upstream("results"))
	require.Equal(t, []bool{true, false, true, false}, []bool{d.Keyed("hourly"), d.Keyed("seen"), d.Shared("names"), d.Shared("hourly")})
	require.Equal(t, "names", d.Subtopologies[1].MayRestoreFrom("names"))
	require.Empty(t, d.Subtopologies[1].MayRestoreFrom("hourly"))
}

func TestOnlyListedOperatorsAreKnown(t *testing.T) {
	for _, name := range []string{
		"KSTREAM-PROCESSOR-0000000001", "KSTREAM-PROCESSVALUES-0000000001", "KSTREAM-TRANSFORM-0000000001", "KTABLE-TRANSFORMVALUES-0000000001",
		"KSTREAM-FUTURE-0000000001", "KSTREAM-MAP-mine", "my-repartition-filter",
	} {
		require.True(t, unknown(&Node{Name: name, Role: Processor}), name)
	}
}

func eachLine(f func(line string) string) (text string) {
	for line := range strings.Lines(shop) {
		text += f(line)
	}
	return text
}

func asJSON(text string) string {
	encoded, _ := json.Marshal(map[string]string{"message": text, "stream": "stdout"})
	return string(encoded) + "\n"
}

func asUTF16(order binary.AppendByteOrder) string {
	var file []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + strings.ReplaceAll(shop, "\n", "\r\n"))) {
		file = order.AppendUint16(file, unit)
	}
	return string(file)
}

func savedForms() map[string]string {
	return map[string]string{
		"CRLF and a BOM":        "\ufeff" + strings.ReplaceAll(shop, "\n", "\r\n"),
		"UTF-16":                asUTF16(binary.LittleEndian),
		"UTF-16, big-endian":    asUTF16(binary.BigEndian),
		"in a log, twice":       "INFO Source: started (topics: [x])\nINFO Shop - " + shop + "INFO --> GET /health\nINFO Shop - " + shop,
		"a prefix on each line": eachLine(func(line string) string { return "2027-01-09T10:00:00Z shop-1 | OrderProcessor: " + line }),
		"other lines between":   eachLine(func(line string) string { return line + "WARN Processor: slow <-- 200 OK\n" }),
		"colours":               eachLine(func(line string) string { return "\x1b[32m" + strings.TrimSuffix(line, "\n") + "\x1b[0m\n" }),
		"JSON":                  asJSON(shop),
		"JSON in JSON":          asJSON(asJSON(shop)),
		"JSON for each line":    eachLine(func(line string) string { return asJSON(strings.TrimSuffix(line, "\n")) }),
		"HTML":                  strings.NewReplacer("\n", "<br/>", "  ", "&nbsp; ").Replace(html.EscapeString(shop)),
		"syslog":                strings.ReplaceAll(shop, "\n", "#012"),
		"no line breaks":        strings.ReplaceAll(shop, "\n", ""),
		"single spaces":         strings.Join(strings.Fields(shop), " "),
		"quoted":                `"` + strings.TrimSpace(shop) + `",`,
	}
}

func TestADescriptionIsReadAsPeopleSaveIt(t *testing.T) {
	for name, text := range savedForms() {
		t.Run(name, func(t *testing.T) { require.Equal(t, parsed(t, shop), parsed(t, text)) })
	}
}

// A loss of whole sub-topologies shows only in the topics of the group.
func TestNoLostLineOrEndHidesANode(t *testing.T) {
	whole := parsed(t, shop)
	check := func(text string) {
		d, err := Parse([]byte(text))
		if err == nil && len(d.Inputs()) == len(whole.Inputs()) && len(d.Subtopologies) == len(whole.Subtopologies) {
			require.Equal(t, whole, d, text)
		}
	}
	at := 0
	for line := range strings.Lines(shop) {
		check(shop[:at] + shop[at+len(line):])
		at += len(line)
	}
	for end := range shop {
		check(shop[:end])
	}
}

func TestFilesThatAreRefused(t *testing.T) {
	for says, text := range map[string]string{
		"no description":               "INFO started",
		"several different topologies": shop + strings.ReplaceAll(shop, "seen", "known"),
		"sub-topology 0 is incomplete": strings.Replace(shop, ", check, ", ",\ncheck, ", 1),
	} {
		_, err := Parse([]byte(text))
		require.ErrorContains(t, err, says)
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range savedForms() {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		d, err := Parse(file)
		if err != nil {
			return
		}
		require.True(t, d.Equal(d.Renamed(strings.Clone)))
		for _, sub := range d.Subtopologies {
			for _, n := range sub.Nodes {
				require.Subset(t, namesOf(sub.Nodes), n.Successors)
			}
		}
		for _, store := range d.Stores() {
			require.Subset(t, d.Meeting(store), d.Before(store))
		}
	})
}
