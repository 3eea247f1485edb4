package worker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Before KIP-1018, that wait is also the timeout of a read from tiered storage.
func TestOptionsMayRaiseTheWaitOfFetches(t *testing.T) {
	for want, options := range map[time.Duration][]kgo.Opt{fetchWait: nil, 3 * time.Second: {kgo.FetchMaxWait(3 * time.Second)}} {
		c := &Client{cfg: Config{Brokers: []string{"127.0.0.1:1"}, Options: options}}
		cl, err := c.newClient((&fetcher{c: c}).options()...)
		require.NoError(t, err)
		t.Cleanup(cl.Close)
		require.Equal(t, want, cl.OptValue(kgo.FetchMaxWait))
	}
}
