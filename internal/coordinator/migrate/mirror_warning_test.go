package migrate

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/internal/coordinator"
)

func TestAJobThatADeletionOvertakesCausesNoWarning(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	m := &Mirror{Bridge: &Bridge{warnings: zap.New(core), metrics: newMetrics(prometheus.NewRegistry())}}
	m.account(&job{LinkedGroup: &coordinator.LinkedGroup{Name: "g"}, err: coordinator.ErrNotStored})
	require.Zero(t, logs.Len())
}
