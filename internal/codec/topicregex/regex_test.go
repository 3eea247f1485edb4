package topicregex

import (
	"fmt"
	"hash/crc32"
	"regexp"
	"regexp/syntax"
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
		got, _ := Match(regex, names)
		require.Equal(t, want, got, regex)
	}
}

func manyNames(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("team-%d.orders.%x", i%37, crc32.ChecksumIEEE([]byte(fmt.Sprint(i)))))
	}
	return names
}

func TestTheWorkOfARegexIsBounded(t *testing.T) {
	names := append(manyNames(1000), "box")
	wide := strings.Repeat("(?:.?){1000}", 7) + "x"
	parsed, err := syntax.Parse(wide, syntax.Perl)
	require.NoError(t, err)
	prog, err := syntax.Compile(parsed.Simplify())
	require.NoError(t, err)
	m := newMatcher(prog)
	for _, name := range names {
		require.Equal(t, name == "box", m.matches(name))
	}
	require.Less(t, m.steps, 100*len(prog.Inst)*4, "names share their steps")

	_, refusal := Match(`(?:.*[0-7].{8}|.*[a-c].{8}|.*[1357].{8})x|.*`+wide, names) // few names share their steps
	require.Contains(t, refusal, "too costly")

	names = manyNames(3000)
	for _, list := range []string{strings.Join(names[:1200], "|"), ".*(" + strings.Join(names[:1200], "|") + ")"} {
		matched, refusal := Match(list, names)
		require.Empty(t, refusal, "a list of topics, as a mirroring tool writes it")
		require.Len(t, matched, 1200)
	}
}

func FuzzMatchAgreesWithRegexp(f *testing.F) {
	for _, regex := range []string{
		"", ".*", `^a.*\d$`, `(?i)A-B`, `.*\bb.*`, `.*\Bb`, `(?m)^a$`, `\Aa\z`, `(a|ab)(c|bcd)?`, `(a*)*`, `[^a]+`, `a{2,3}`, `(?s).`, `a^b`, `\pL+|é`,
		`[^\x00-\x{10FFFF}]`, `(|a)+`, `a_?\b.*`,
	} {
		f.Add(regex, "abcd")
	}
	f.Fuzz(func(t *testing.T, regex, name string) {
		names := []string{"a", "aa", "aaaa", "ab", "a-b", "a_b", "A-b", "a.1", "b", "é", strings.ReplaceAll(name, "\n", "")}
		got, refusal := Match(regex, names)
		if refusal != "" {
			return
		}
		re := regexp.MustCompile(regex)
		re.Longest()
		var want []string
		for _, name := range names {
			if at := re.FindStringIndex(name); at != nil && at[0] == 0 && at[1] == len(name) {
				want = append(want, name)
			}
		}
		require.Equal(t, want, got)
	})
}

// No regex can add a topic to its note.
func FuzzNote(f *testing.F) {
	f.Add("a b\nc")
	f.Add(".*")
	f.Fuzz(func(t *testing.T, regex string) {
		var tags kmsg.Tags
		matched, _ := Match(regex, []string{"a", "b"})
		note := Note{regex, matched}
		note.Put(&tags)
		got, ok := Get(&tags)
		require.True(t, ok)
		require.Equal(t, regex, got.Regex)
		require.ElementsMatch(t, note.Topics, got.Topics)
	})
}
