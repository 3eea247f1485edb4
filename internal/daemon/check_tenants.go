package daemon

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/connlimit"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// connectionFindings warns if the brokers limit the connections of the daemon's address.
func connectionFindings(ctx context.Context, client *kgo.Client, limits connlimit.Limits) []gateway.Finding {
	brokers, _ := kafka.ReadSettings(ctx, client, connlimit.PerIPKey, connlimit.OverridesKey) // settingFindings reports a failure
	if warning := limits.BrokerWarning(brokers); warning != "" {
		return []gateway.Finding{{Text: warning}}
	}
	return nil
}
