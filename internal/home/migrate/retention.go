package migrate

import (
	"context"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

const (
	retentionConfig = "offsets.retention.minutes"
	// minRetention is the lowest value that Kafka accepts.
	minRetention = time.Minute
	// retentionMaxAge is how long a broker's response is reused.
	retentionMaxAge = time.Minute
)

// brokerRetention is a broker's response.
type brokerRetention struct {
	value time.Duration // 0: hidden
	asked time.Time
}

// retentionAt returns how long a broker keeps offsets. If that is not known, as without DESCRIBE_CONFIGS on the cluster, it returns
// minRetention.
func (b *Bridge) retentionAt(ctx context.Context, broker int32) (retention time.Duration, known bool) {
	cached, _ := b.retentions.Load(broker)
	r, _ := cached.(brokerRetention)
	if now := b.cfg.Clock.Now(); now.Sub(r.asked) >= retentionMaxAge && broker != noBroker {
		ctx, cancel := context.WithTimeout(ctx, b.cfg.Directory.Patience(kafka.RequestTimeout))
		defer cancel()
		value, err := b.client().retention(ctx, broker)
		if err != nil {
			return minRetention, false
		}
		r = brokerRetention{value, now}
		b.retentions.Store(broker, r)
	}
	return max(r.value, minRetention), r.value > 0
}

// retention returns 0 if the broker hides its setting.
func (c Client) retention(ctx context.Context, broker int32) (time.Duration, error) {
	const maxMinutes = 100 * 365 * 24 * 60 // Kafka's maximum would overflow a Duration
	resp, err := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(broker)), ConfigNames: []string{retentionConfig},
	}}}).RequestWith(ctx, c)
	if err != nil {
		return 0, err
	}
	for _, resource := range resp.Resources {
		for _, config := range resource.Configs {
			if minutes, err := strconv.Atoi(orEmpty(config.Value)); err == nil && minutes > 0 && config.Name == retentionConfig {
				return time.Duration(min(minutes, maxMinutes)) * time.Minute, nil
			}
		}
	}
	return 0, nil
}
