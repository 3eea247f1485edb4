package worker

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheDocumentedProgramIsTheOneThatIsBuilt(t *testing.T) {
	docs, err := os.ReadFile("../docs/guides/worker.md")
	require.NoError(t, err)
	_, rest, _ := strings.Cut(string(docs), "```go\n")
	code, _, _ := strings.Cut(rest, "```")
	program, err := os.ReadFile("internal/example/main.go")
	require.NoError(t, err)
	_, body, _ := strings.Cut(string(program), "\n")
	require.Equal(t, body, code)
	lines := 0
	for l := range strings.Lines(code) {
		if strings.TrimSpace(l) != "" {
			lines++
		}
	}
	require.LessOrEqual(t, lines, 30)
}

func TestTheDocumentedTransactionalProgramIsTheOneThatIsBuilt(t *testing.T) {
	docs, err := os.ReadFile("../docs/guides/worker.md")
	require.NoError(t, err)
	program, err := os.ReadFile("internal/exactlyonce/main.go")
	require.NoError(t, err)
	_, body, _ := strings.Cut(string(program), "\n")
	require.Contains(t, string(docs), "```go\n"+body+"```")
}
