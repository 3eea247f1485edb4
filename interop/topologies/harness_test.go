package topologies

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestFortySeedsHaveEachOperatorAndTrait(t *testing.T) {
	scaled, seen := map[string]bool{}, map[trait]int{}
	for seed := 1; seed <= 40; seed++ {
		s := generate(seed)
		require.Equal(t, s, generate(seed))
		seen[s.trait]++
		if s.obstacle != "" {
			continue
		}
		for _, n := range s.releases[0] {
			scaled[n.Op] = true
		}
		for _, change := range s.changes {
			scaled[change] = true
		}
	}
	require.Len(t, seen, len(traits)+1)
	require.GreaterOrEqual(t, seen[""], 28)
	composer, err := os.ReadFile("testdata/Composer.java")
	require.NoError(t, err)
	for _, op := range regexp.MustCompile(`case "(\w+)"`).FindAllStringSubmatch(string(composer), -1) {
		assert.True(t, scaled[op[1]], "no scaled application has %s", op[1])
	}
}

func TestTheGuideListsEachReason(t *testing.T) {
	guide, err := os.ReadFile("../../docs/guides/streams-scale.md")
	require.NoError(t, err)
	for _, r := range reasons {
		if !strings.Contains(string(guide), r.guide) {
			t.Errorf("the guide lacks %q", r.guide)
		}
	}
}

func TestEachKindOfDifferenceIsFound(t *testing.T) {
	want := results{"a": 0, "b": 2}
	require.NoError(t, results{"a": 0, "b": 2}.equal(want))
	require.ErrorContains(t, results{"b": 2}.equal(want), "a is missing")
	require.ErrorContains(t, results{"a": 0, "b": 3}.equal(want), "b has 3, not 2")
	require.ErrorContains(t, results{"a": 0, "b": 2, "c": 0}.equal(want), "c is extra")
}
