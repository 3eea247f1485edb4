package worker

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// forward copies a record to the topic out.
func forward(ctx context.Context, r *kgo.Record) error {
	return Produce(ctx, &kgo.Record{Topic: "out", Key: r.Key, Value: r.Value})
}

func TestSettingsThatCannotBeExactAreRefused(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"but ExactlyOnce is not":     func(c *Config) { c.ExactlyOnce, c.TransactionTimeout = false, time.Second },
		"ConsumePlain":               func(c *Config) { c.Fallback = ConsumePlain },
		"TransactionTimeout -1s":     func(c *Config) { c.TransactionTimeout = -time.Second },
		"RebalanceTimeout 1m0s":      func(c *Config) { c.TransactionTimeout = time.Hour },
		`the id is "g/w-0"`:          func(c *Config) { c.Options = []kgo.Opt{kgo.TransactionalID("x")} },
		`the id is "g/i"`:            func(c *Config) { c.InstanceID, c.Options = "i", []kgo.Opt{kgo.TransactionalID("x")} },
		"kgo.DisableIdempotentWrite": func(c *Config) { c.Options = []kgo.Opt{kgo.DisableIdempotentWrite()} },
		"kgo.ManualFlushing":         func(c *Config) { c.Options = []kgo.Opt{kgo.ManualFlushing()} },
		"acks":                       func(c *Config) { c.Options = []kgo.Opt{kgo.RequiredAcks(kgo.LeaderAck())} },
	} {
		cfg := Config{Brokers: []string{"unused"}, Group: "g", Topics: []string{"t"}, Workers: Workers("w", 2), Handler: forward, ExactlyOnce: true}
		change(&cfg)
		_, err := New(cfg)
		require.ErrorContains(t, err, want)
	}
}
