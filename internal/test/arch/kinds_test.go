package arch

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// kinds are the packages that each decide for one kind of group.
var kinds = []string{"group/classic", "group/consumer", "group/ranges", "group/streams"}

// rangeParts are the features of range groups. They belong to that kind, so nothing else imports them.
var rangeParts = []string{"group/internal/lanes", "group/internal/layout", "group/internal/loads", "group/internal/secure", "group/internal/stuck"}

// judges are test harnesses that check each kind by its own rules. The daemon does not link them.
var judges = []string{"group/internal/grouptest", "internal/test/groupsim", "internal/test/sim"}

const door = "group/kinds.go"

func TestOnlyTheDoorKnowsTheKinds(t *testing.T) {
	for _, p := range packages(t) {
		for _, file := range p.GoFiles {
			source, err := os.ReadFile(filepath.Join(p.Dir, file))
			require.NoError(t, err)
			name := strings.TrimPrefix(p.ImportPath, module+"/")
			assert.Empty(t, knowsKinds(name, file, string(source)), "%s/%s", name, file)
		}
	}
}

func TestKnowledgeOfKindsIsSeen(t *testing.T) {
	require.NotEmpty(t, knowsKinds("group/classic", "join.go", `import "`+module+`/group/ranges"`))
	require.NotEmpty(t, knowsKinds("group/ranges", "join.go", `import "`+module+`/group/classic"`))
	require.NotEmpty(t, knowsKinds("group/internal/lanes", "plan.go", `import "`+module+`/group/ranges"`))
	require.NotEmpty(t, knowsKinds("group/classic", "join.go", `import "`+module+`/group/internal/lanes"`))
	require.NotEmpty(t, knowsKinds("group", "fetch.go", `if im.IsRange() {}`))
	require.NotEmpty(t, knowsKinds("internal/coordinator", "loop.go", `if im.IsConsumer() {}`))
}

// knowsKinds says how a file goes round the door, if it does. The image stores the kind, and checks each record against it.
func knowsKinds(name, file, source string) string {
	if name+"/"+file == door {
		return ""
	}
	for _, k := range kinds {
		if strings.Contains(source, strconv.Quote(module+"/"+k)) {
			return "imports " + k
		}
	}
	if name == "group/ranges" || slices.Contains(rangeParts, name) {
		return ""
	}
	for _, part := range rangeParts {
		if strings.Contains(source, strconv.Quote(module+"/"+part)) {
			return "imports " + part
		}
	}
	asks := strings.Contains(source, ".IsRange()") || strings.Contains(source, ".IsConsumer()") || strings.Contains(source, ".IsStreams()")
	if asks && name != "group/image" && !slices.Contains(kinds, name) && !slices.Contains(judges, name) {
		return "asks which kind a group is"
	}
	return ""
}
