package krframe

import (
	"encoding/hex"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

// TestDocumentedExamples: the bytes, the text and the slots in PROTOCOL.md are what this code makes of them.
func TestDocumentedExamples(t *testing.T) {
	raw, err := os.ReadFile("PROTOCOL.md")
	require.NoError(t, err)
	doc := string(raw)

	commit := regexp.MustCompile(`(?m)^ +(4b52 01 03 01 .*)$`).FindStringSubmatch(doc)
	require.NotNil(t, commit)
	b, err := hex.DecodeString(strings.NewReplacer(" ", "", "|", "").Replace(commit[1]))
	require.NoError(t, err)
	f, err := ParseCommit(b)
	require.NoError(t, err)
	require.Equal(t, &Commit{Ranges: []keyrange.CommitRange{{
		Range: keyrange.Range{Lo: 0, Hi: 0x7fffffff}, Lease: 4711, Position: keyrange.Position{Offset: 1000, LeaderEpoch: 3},
	}}}, f)
	require.Contains(t, doc, "`"+string(AppendMetadata(nil, f))+"`")
	require.Contains(t, doc, fmt.Sprintf("`% x`", AppendProgressRequest(nil, &ProgressRequest{})))

	rack, sent := FitRack(&Filter{Topics: []FilterTopic{filterTopic("orders", span(0, 0x7fffffff))}})
	require.Contains(t, doc, "`"+rack+"`")
	require.Contains(t, strings.NewReplacer(" ", "", "|", "").Replace(doc), hex.EncodeToString(AppendFilter(nil, sent)))

	slots := regexp.MustCompile("(?m)^\\| (.+) \\| `([0-9a-f]{16})` \\| `([0-9a-f]{8})` \\|$").FindAllStringSubmatch(doc, -1)
	require.Len(t, slots, 10)
	for _, s := range slots {
		var offset int64
		var key []byte
		if _, err := fmt.Sscanf(s[1], "null, offset %d", &offset); err != nil {
			key = []byte{}
			if s[1] != "empty" {
				key = []byte(strings.Split(s[1], "`")[1])
			}
		}
		require.Equal(t, s[2], hex8(keyrange.Hash(key, offset)), s[1])
		require.Equal(t, s[3], hex8(uint64(keyrange.Slot(key, offset)))[8:], s[1])
	}
}
