package arch

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheBinaryDoesNotLinkPackageTesting(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", module+"/cmd/coordinatord").Output()
	require.NoError(t, err)
	deps := strings.Fields(string(out))
	require.Contains(t, deps, module+"/internal/dev/demo")
	for _, p := range packages(t) {
		if slices.Contains(deps, p.ImportPath) {
			require.NotContains(t, p.Imports, "testing", p.ImportPath)
		}
	}
}
