package source

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRetentionOfATopic(t *testing.T) {
	for values, want := range map[[3]string]Retention{
		{"delete", "60000", "-1"}:               {Time: time.Minute},
		{"delete", "-1", "100"}:                 {BySize: true},
		{"delete", "9223372036854775807", "-1"}: {},
		{"compact", "60000", "100"}:             {Compacts: true},
		{"compact,delete", "0", "-1"}:           {Time: time.Millisecond, Compacts: true},
	} {
		want.Known = true
		require.Equal(t, want, retentionOf([]kmsg.DescribeConfigsResponseResourceConfig{
			{Name: cleanupPolicy, Value: &values[0]}, {Name: retentionTime, Value: &values[1]}, {Name: retentionSize, Value: &values[2]},
		}), values)
	}
}
