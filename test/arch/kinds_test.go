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
var kinds = []string{"internal/group/classic", "internal/group/consumer", "internal/group/ranges", "internal/group/streams"}

// rangeParts are the features of range groups. They belong to that kind, so nothing else imports them.
var rangeParts = []string{"internal/group/lanes", "internal/group/layout", "internal/group/loads", "internal/group/secure", "internal/group/stuck"}

// judges are test harnesses that check each kind by its own rules. The daemon does not link them.
var judges = []string{"test/grouptest", "test/groupsim", "test/sim"}

const door = "internal/group/kinds.go"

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
	require.NotEmpty(t, knowsKinds("internal/group/classic", "join.go", `import "`+module+`/internal/group/ranges"`))
	require.NotEmpty(t, knowsKinds("internal/group/ranges", "join.go", `import "`+module+`/internal/group/classic"`))
	require.NotEmpty(t, knowsKinds("internal/group/lanes", "plan.go", `import "`+module+`/internal/group/ranges"`))
	require.NotEmpty(t, knowsKinds("internal/group/classic", "join.go", `import "`+module+`/internal/group/lanes"`))
	require.NotEmpty(t, knowsKinds("internal/group", "fetch.go", `if im.IsRange() {}`))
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
	if name == "internal/group/ranges" || slices.Contains(rangeParts, name) {
		return ""
	}
	for _, part := range rangeParts {
		if strings.Contains(source, strconv.Quote(module+"/"+part)) {
			return "imports " + part
		}
	}
	asks := strings.Contains(source, ".IsRange()") || strings.Contains(source, ".IsConsumer()") || strings.Contains(source, ".IsStreams()")
	if asks && name != "internal/group/image" && !slices.Contains(kinds, name) && !slices.Contains(judges, name) {
		return "asks which kind a group is"
	}
	return ""
}
