package jvm

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
)

// SaveTopology gets the description of an instance's topology by the steps of docs/guides/streams.md, and returns its file.
// The connector that it starts takes only local connections.
func (i Instance) SaveTopology() string {
	i.t.Helper()
	run := func(name string, args ...string) []byte {
		out, err := exec.CommandContext(i.t.Context(), name, args...).Output()
		require.NoError(i.t, err, "%s %q: %s", name, args, out)
		return out
	}
	libs, err := realkafka.Install(i.t.Context())
	require.NoError(i.t, err)
	run("jcmd", fmt.Sprint(i.Pid()), "ManagementAgent.start_local")
	url := regexp.MustCompile(`service:jmx:\S+`).Find(run("jcmd", fmt.Sprint(i.Pid()), "ManagementAgent.status"))
	require.NotEmpty(i.t, url)
	text := run("java", "-cp", libs+"/*", "org.apache.kafka.tools.JmxTool", "--jmx-url", string(url), // kafka-jmx.sh
		"--object-name", "kafka.streams:type=stream-metrics,client-id=*", "--attributes", "topology-description", "--one-time", "true")
	file := filepath.Join(i.t.TempDir(), "topology.txt")
	require.NoError(i.t, os.WriteFile(file, text, 0o600))
	return file
}
