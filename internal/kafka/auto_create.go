package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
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
	settings, _ := ReadSettings(ctx, client, setting) // the other brokers suffice
	return slices.Contains(settings[setting], "true")
}
