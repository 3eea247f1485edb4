package topologies

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEnoughSeedsMustScale(t *testing.T) {
	var exempt []int
	for seed := 1; seed <= allSeeds; seed++ {
		if s := generate(seed, "streams"); !s.mustScale(s.releases[0]) {
			exempt = append(exempt, seed)
		}
	}
	t.Log("seeds with an obstacle in each part:", exempt)
	require.GreaterOrEqual(t, allSeeds-len(exempt), minScaled)
}

func TestTheSeedsHaveEachOperatorAndTrait(t *testing.T) {
	scaled, seen := map[string]bool{}, map[trait]int{}
	for seed := 1; seed <= allSeeds; seed++ {
		s := generate(seed, "streams")
		require.Equal(t, s, generate(seed, "streams"))
		seen[s.trait]++
		whole, part := s.wholeParts(s.releases[0]), parts(s.releases[0])
		for _, n := range s.releases[0] {
			if !whole[part[n.ID]] || s.mustScale(s.releases[0]) && (n.isObstacle() || n.is("joinVersioned")) {
				scaled[n.Op] = true
			}
		}
	}
	require.Len(t, seen, len(traits)+1)
	require.GreaterOrEqual(t, seen[""], 42)
	composer, err := os.ReadFile("testdata/Composer.java")
	require.NoError(t, err)
	for _, op := range regexp.MustCompile(`case "(\w+)"`).FindAllStringSubmatch(string(composer), -1) {
		assert.True(t, scaled[op[1]], "no scaled application has %s", op[1])
	}
}

func TestFortySeedsHaveEachShapeWithEachUndo(t *testing.T) {
	type turn struct {
		shape   shape
		rewinds bool
	}
	seen, plain := map[turn]bool{}, 0
	for seed := 1; seed <= 40; seed++ {
		s := generate(seed, "streams")
		if s.mustScale(s.releases[0]) {
			seen[turn{s.shape, s.rewinds}] = true
			if isPlain(s.releases[0]) {
				plain++
			}
		}
	}
	require.Len(t, seen, 2*(len(shapes)+1))
	require.GreaterOrEqual(t, plain, 5)
}

func TestTheGuideListsEachReason(t *testing.T) {
	guide, err := os.ReadFile("../../../docs/guides/streams.md")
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
