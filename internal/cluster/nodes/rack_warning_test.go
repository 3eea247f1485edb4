package nodes

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRackWarning(t *testing.T) {
	racks := Racks{1: "use1-az2", 2: "use1-az1", 3: "use1-az2", 4: ""}
	require.Contains(t, racks.Warning("us-east-1a"), `["use1-az1" "use1-az2"]`)
	require.Contains(t, Racks{1: ""}.Warning("a"), "no broker.rack")
	require.Empty(t, racks.Warning("use1-az1"))
	require.Empty(t, Racks{1: "a"}.Warning(""))
	require.Empty(t, Racks{}.Warning("a"))
}
