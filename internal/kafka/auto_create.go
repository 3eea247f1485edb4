package kafka

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AutoCreateWarning tells an operator what it means to views if [AutoCreatesTopics].
const AutoCreateWarning = "Kafka has auto.create.topics.enable=true. A client that asks Kafka itself for the name of a view creates a topic of that name, " +
	"and the view stops if records are written there."

// autoCreatePatience bounds the question, which only serves a warning.
const autoCreatePatience = 3 * time.Second

// AutoCreatesTopics tells whether a broker says that it creates the topics that clients ask for. It is false if none says: the question
// needs DESCRIBE_CONFIGS on the cluster.
func AutoCreatesTopics(ctx context.Context, client *kgo.Client) bool {
	const setting = "auto.create.topics.enable"
	ctx, cancel := context.WithTimeout(ctx, autoCreatePatience)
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
	resp, _ := req.RequestWith(ctx, client) // with an error it has the answers of the other brokers
	return resp != nil && slices.ContainsFunc(resp.Resources, func(r kmsg.DescribeConfigsResponseResource) bool {
		return slices.ContainsFunc(r.Configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
			return c.Name == setting && c.Value != nil && *c.Value == "true"
		})
	})
}
