package daemon

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

const watchRackEvery = time.Minute

// watchRack warns if no broker is in the daemon's rack, and again when the brokers' racks have changed.
func watchRack(ctx context.Context, rack string, directory *kafka.Directory, log *zap.Logger) {
	var last string
	for more := rack != ""; more; more = await.Sleep(ctx, watchRackEvery) {
		warning := nodes.Racks(directory.Table().Racks()).Warning(rack)
		if warning != "" && warning != last {
			log.Warn(warning)
		}
		last = warning
	}
}

func rackFindings(ctx context.Context, client *kgo.Client, rack string) []gateway.Finding {
	cluster, _ := kadm.NewClient(client).BrokerMetadata(ctx) // Check reports a failure
	racks := make(nodes.Racks)
	for _, b := range cluster.Brokers {
		racks[b.NodeID] = ""
		if b.Rack != nil {
			racks[b.NodeID] = *b.Rack
		}
	}
	if warning := racks.Warning(rack); warning != "" {
		return []gateway.Finding{{Text: warning}}
	}
	return nil
}
