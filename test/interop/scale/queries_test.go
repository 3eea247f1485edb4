package scale

import (
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// During the pause a query still finds the host of its key, and fails there as in a rebalance. Without a host, applications answer "not found".
func TestQueriesDuringThePause(t *testing.T) {
	t.Parallel()
	a := newRow(t, count, testbed.Options{}).application("count", classic).run(1)
	command := a.stepper(2).runTo(scale.Cut)
	answer := strings.Join(a.instances[1].AskList("lookup", "1", customers[0]), " ")
	require.Regexp(t, `^error org\.apache\.kafka\.streams\.errors\.(InvalidStateStore|UnknownStateStore)`, answer)
	command.finish()
	a.runsWith(2 * partitions)
	a.ends()
}
