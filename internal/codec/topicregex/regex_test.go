package topicregex

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMessagesAreKafkas(t *testing.T) {
	for regex, why := range map[string]string{
		"(": "missing closing )", "[a": "missing closing ]", `\y`: "invalid escape sequence", "*": "missing argument to repetition operator",
		"a**": "invalid nested repetition operator", "(?=a)": "invalid or unsupported Perl syntax",
	} {
		require.Equal(t, "SubscribedTopicRegex `"+regex+"` is not a valid regular expression: "+why+".", Check(regex))
	}
}

func TestLargeRegexesAreRefused(t *testing.T) {
	for _, regex := range []string{strings.Repeat("a", maxLength+1), strings.Repeat("a{1000}", 101)} {
		require.Contains(t, Check(regex), "expression too large")
		require.Less(t, len(Check(regex)), maxLength)
	}
	require.Empty(t, Check(strings.Repeat("a", maxLength)))
}

func TestWholeNamesMatch(t *testing.T) {
	names := []string{"a-rx", "rx", "rx-1"}
	for regex, want := range map[string][]string{
		"rx": {"rx"}, "^rx": {"rx"}, "rx|rx-1": {"rx", "rx-1"}, "rx.*?": {"rx", "rx-1"}, `\Qrx-1`: {"rx-1"}, "x": nil, "rx)|(.*": nil,
	} {
		require.Equal(t, want, Match(regex, names), regex)
	}
}

// No regex can add a topic to its note.
func FuzzNote(f *testing.F) {
	f.Add("a b\nc")
	f.Add(".*")
	f.Fuzz(func(t *testing.T, regex string) {
		var tags kmsg.Tags
		note := Note{regex, Match(regex, []string{"a", "b"})}
		note.Put(&tags)
		got, ok := Get(&tags)
		require.True(t, ok)
		require.Equal(t, regex, got.Regex)
		require.ElementsMatch(t, note.Topics, got.Topics)
	})
}
