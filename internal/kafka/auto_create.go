package kafka

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AutoCreateWarning explains to an operator how automatic topic creation ([AutoCreatesTopics]) affects views.
const AutoCreateWarning = "Kafka has auto.create.topics.enable=true. A client that requests a view's name directly from Kafka creates a topic of that name, " +
	"and the view stops if records are written there."

// autoCreateTimeout is short, because the result only serves a warning.
const autoCreateTimeout = 3 * time.Second

// AutoCreatesTopics reports whether any broker has auto.create.topics.enable set. It is false if no broker reveals the setting, which
// needs DESCRIBE_CONFIGS on the cluster.
func AutoCreatesTopics(ctx context.Context, client *kgo.Client) bool {
	const setting = "auto.create.topics.enable"
	ctx, cancel := context.WithTimeout(ctx, autoCreateTimeout)
	defer cancel()
	brokers := kmsg.NewPtrMetadataRequest()
	brokers.Topics = []kmsg.MetadataRequestTopic{}
	cluster, err := brokers.RequestWith(ctx, client)
	if err != nil {
		return false
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, b := range cluster.Brokers {
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType, r.ResourceName, r.ConfigNames = kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(b.NodeID)), []string{setting}
		req.Resources = append(req.Resources, r)
	}
	resp, _ := req.RequestWith(ctx, client) // after an error, resp still has the results of the other brokers
	return resp != nil && slices.ContainsFunc(resp.Resources, func(r kmsg.DescribeConfigsResponseResource) bool {
		return slices.ContainsFunc(r.Configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
			return c.Name == setting && c.Value != nil && *c.Value == "true"
		})
	})
}
