package exactlyonce

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/suite"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

func TestLibrdkafkaKeepsItsCommitWhenAssignedAgainDuringATransaction(t *testing.T) {
	const committed = "3"
	python, err := suite.Venv(t.Context())
	require.NoError(t, err)
	b := testbed.Start(t, testbed.Options{Args: []string{"--coordinate-groups=.*-daemon"}})
	for range 5 {
		require.NoError(t, b.Direct.ProduceSync(t.Context(), kgo.StringRecord("value")).FirstErr())
	}
	for _, c := range []struct{ name, bootstrap, resumed string }{
		{"control", b.Kafka.Bootstrap(), "0"}, // the library's defect
		{"daemon", b.Daemons.Bootstrap(), committed},
		{"passed", b.Daemons.Bootstrap(), committed},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			cmd := exec.CommandContext(t.Context(), python, "testdata/reassign.py", c.bootstrap, b.Topic, b.GroupID(c.name), committed)
			cmd.Stderr = t.Output()
			out, err := cmd.Output()
			require.NoError(t, err)
			require.Equal(t, c.resumed, strings.TrimSpace(string(out)))
		})
	}
}
