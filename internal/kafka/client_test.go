package kafka

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestAllClientsTogetherLogAnErrorOnceAMinute(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		core, logs := observer.New(zap.WarnLevel)
		d, err := NewDirectory(DirectoryConfig{Seeds: []string{"127.0.0.1:1"}, Ports: testPorts}, zap.New(core))
		require.NoError(t, err)
		defer d.Close()
		for range 90 {
			other, err := d.NewClient("127.0.0.1:1")
			require.NoError(t, err)
			for _, client := range []*kgo.Client{d.Client(), other} {
				client.OptValue(kgo.WithLogger).(kgo.Logger).Log(kgo.LogLevelError, "unable to request api versions")
			}
			other.Close()
			time.Sleep(time.Second)
		}
		require.Equal(t, 2, logs.Len())
	})
}
