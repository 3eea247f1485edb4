package daemon

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/gateway"
	"github.com/coordinatord/coordinatord/internal/connlimit"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// CheckKeySearch warns if other hosts can search topics for keys without a token.
func CheckKeySearch(cfg *Config) []gateway.Finding {
	if cfg.HTTP == "" || loopback(cfg.HTTP) || cfg.HTTPAccess.TokenFile != "" || !cfg.HTTPAccess.KeySearch {
		return nil
	}
	return []gateway.Finding{{Text: fmt.Sprintf("Key search is open: any host that reaches --http %s can learn whether a key is in a topic. "+
		"Set --http-token-file, or --http-key-search=false.", cfg.HTTP)}}
}

// connectionFindings warns if the brokers limit the connections of the daemon's address.
func connectionFindings(ctx context.Context, client *kgo.Client, limits connlimit.Limits) []gateway.Finding {
	brokers, _ := kafka.ReadSettings(ctx, client, connlimit.PerIPKey, connlimit.OverridesKey) // settingFindings reports a failure
	if warning := limits.BrokerWarning(brokers); warning != "" {
		return []gateway.Finding{{Text: warning}}
	}
	return nil
}
