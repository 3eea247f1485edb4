package e2e

import (
	"testing"
)

func TestADaemonLogsWarningsAboutItsFile(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "log-format: json\n---\nnode-id: 2\n")
	d := startDev(t, "--config", file)
	d.logged(`"warn".*only the first YAML document is read`)
}
