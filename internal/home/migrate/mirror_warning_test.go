package migrate

import (
	"testing"
	"time"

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

func TestAFailureIsReportedFromAMinuteOnUntilASuccess(t *testing.T) {
	b := &Bridge{cfg: Config{Clock: coordinator.SystemClock{}}, warnings: zap.NewNop(), metrics: newMetrics(prometheus.NewRegistry())}
	m := b.Mirror(nil)
	after := func(pending time.Duration, err error) error {
		m.backlog.clear()
		m.backlog.changed("g", time.Now().Add(-pending), true)
		m.account(&job{LinkedGroup: &coordinator.LinkedGroup{Name: "g"}, err: err})
		return m.Failure("g")
	}
	require.NoError(t, after(0, kerr.NotCoordinator))
	require.ErrorIs(t, after(failingAfter, kerr.NotCoordinator), kerr.NotCoordinator)
	require.NoError(t, after(failingAfter, nil))
	require.ErrorIs(t, after(0, kerr.TopicAuthorizationFailed), kerr.TopicAuthorizationFailed, "a denial does not pass by itself")
}
