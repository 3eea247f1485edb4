package migrate

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/internal/coordinator"
)

func TestTheDeletionOfAGuardedGroupCausesNoWarning(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	m := &Mirror{Bridge: &Bridge{warnings: zap.New(core), metrics: newMetrics(prometheus.NewRegistry())}}
	for _, err := range []error{coordinator.ErrNotStored, kerr.GroupSubscribedToTopic, kerr.NonEmptyGroup} {
		m.account(&job{LinkedGroup: &coordinator.LinkedGroup{Name: "g"}, err: err})
	}
	require.Zero(t, logs.Len())
}
