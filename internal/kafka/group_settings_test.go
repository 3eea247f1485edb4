package kafka

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheConnectionsThatBrokersAllow(t *testing.T) {
	const total, perIP, overrides = "max.connections", "max.connections.per.ip", "max.connections.per.ip.overrides"
	require.Equal(t, math.MaxInt32, BrokerSettings(nil).Connections())
	require.Equal(t, 100, BrokerSettings{perIP: {"100", "200"}, overrides: {""}}.Connections())
	require.Equal(t, 40, BrokerSettings{perIP: {"100"}, total: {"40"}}.Connections())
	require.Equal(t, 2000, BrokerSettings{perIP: {"0"}, overrides: {"a:10, ::1:2000"}}.Connections())
}
