package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const positionsPage = "docs/internals/positions.md"

// movesPosition matches code that makes a record or a request by which a position can go forward or be removed.
var movesPosition = regexp.MustCompile(
	`image\.(OffsetCommit|RangeCommit|TxnStage|TxnEnd|OffsetAdopt|OffsetRest|OffsetDelete|GroupDelete|TopicDrop|PositionUpdate|ViewStarts|ScaledApp)\{` +
		`|(hangeOf\(|[^=!]= )image\.(Change(Open|Raise|Advance|Close|CommitStart|SplitEmpty)|Op(Skip|Lose))\b|\bAdvanceOf\(|\.(Fold|LevelRecord)\(` +
		`|NewPtr(OffsetCommit|OffsetDelete|DeleteGroups)Request|\.(Commit|CommitOffsets|CommitAllOffsets|DeleteOffsets|DeleteGroups?)\(ctx, `)

// movesNone has the paths of clients, tests and aliases, and of code that builds such a request only to check a client's rights.
var movesNone = []string{
	"examples/", "internal/gateway/acl.go", "internal/auth/", "internal/dev/", "test/", "worker/",
}

var goFile = regexp.MustCompile("`([\\w/]+\\.go)`")

func TestEachPlaceThatMovesAPositionHasAReason(t *testing.T) {
	page, err := os.ReadFile(filepath.Join("../..", positionsPage))
	require.NoError(t, err)
	var listed []string
	for _, match := range goFile.FindAllStringSubmatch(string(page), -1) {
		listed = append(listed, match[1])
		assert.FileExists(t, filepath.Join("../..", match[1]), "%s names it", positionsPage)
	}
	var unlisted []string
	for _, p := range packages(t) {
		for _, file := range p.GoFiles {
			path := strings.TrimPrefix(p.ImportPath, module+"/") + "/" + file
			source, err := os.ReadFile(filepath.Join(p.Dir, file))
			require.NoError(t, err)
			exempt := slices.ContainsFunc(movesNone, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
			if !exempt && !slices.Contains(listed, path) && movesPosition.Match(source) {
				unlisted = append(unlisted, path)
			}
		}
	}
	require.Empty(t, unlisted, "list each under its reason in %s", positionsPage)
}

func TestAMoveOfAPositionIsSeen(t *testing.T) {
	for _, code := range []string{"&image.OffsetDelete{}", "changeOf(image.ChangeRaise, key)", "c.Op = image.OpSkip", "admin.DeleteGroups(ctx, name)"} {
		require.Regexp(t, movesPosition, code)
	}
	require.NotRegexp(t, movesPosition, "c.Op == image.OpSkip")
}
