package daemon

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
)

// A brokerAPI is the lowest version of an API that a feature needs of each broker.
type brokerAPI struct {
	key     kmsg.Key
	version int16
	purpose string
}

var (
	apiTopicIDs      = brokerAPI{kmsg.Metadata, metadataTopicIDs, "topic ids (Kafka 2.8)"}
	apiEpochEnds     = brokerAPI{kmsg.OffsetForLeaderEpoch, 3, "the detection of truncated logs (Kafka 2.3)"}
	apiRemoveMembers = brokerAPI{kmsg.LeaveGroup, 3, "static members and their removal (Kafka 2.4)"}
	apiStableOffsets = brokerAPI{kmsg.OffsetFetch, 7, "offsets that await transactions (Kafka 2.5)"}
	apiTransactions  = brokerAPI{kmsg.DescribeTransactions, 0, "the state of transactions (Kafka 3.0)"}
)

// missingAPIs describes the APIs that some broker lacks. It leaves a broker that has not responded to [Check].
func missingAPIs(brokers kadm.BrokersApiVersions, apis ...brokerAPI) (missing []string) {
	for _, api := range apis {
		for _, b := range brokers.Sorted() {
			if newest, ok := b.KeyMaxVersion(int16(api.key)); b.Err == nil && (!ok || newest < api.version) {
				missing = append(missing, fmt.Sprintf("broker %d lacks version %d of %s, for %s", b.NodeID, api.version, api.key.Name(), api.purpose))
				break
			}
		}
	}
	return missing
}

// CheckFeatures says whether the brokers and the ACLs of the daemon's user allow lanes, views and the hand-over of a group. It changes no
// group or topic, and leaves an invalid configuration and an unreachable Kafka to [Check].
func CheckFeatures(ctx context.Context, cfg Config, group string) []gateway.Finding {
	client, err := cfg.ownClient()
	if err != nil {
		return nil
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, aclCheckTimeout)
	defer cancel()
	if client.Ping(ctx) != nil {
		return nil
	}
	findings, err := featureFindings(ctx, migrate.Client{Client: client}, cfg.Migration.Adopt, group)
	if err != nil {
		findings = append(findings, gateway.Finding{Text: fmt.Sprintf("Cannot check %v.", err)})
	}
	return slices.Concat(findings, settingFindings(ctx, client, &cfg), connectionFindings(ctx, client, cfg.Connections), rackFindings(ctx, client, cfg.Rack))
}

func featureFindings(ctx context.Context, client migrate.Client, handOver bool, group string) ([]gateway.Finding, error) {
	topics, err := client.ListTopicRights(ctx)
	if err != nil {
		return nil, fmt.Errorf("the topics for lanes, views and moving groups: %w", err)
	}
	brokers, err := kadm.NewClient(client.Client).ApiVersions(ctx)
	if err != nil {
		return nil, fmt.Errorf("the brokers for lanes, views and moving groups: %w", err)
	}
	lanes := missingAPIs(brokers, apiTopicIDs, apiEpochEnds)
	if lanes == nil && topics.WithoutIDs {
		lanes = append(lanes, "the brokers give their topics no ids")
	}
	findings := []gateway.Finding{verdict("Lanes", lanes, topics), verdict("Views", missingAPIs(brokers, apiEpochEnds), topics)}
	if !handOver {
		return append(findings, gateway.Finding{OK: true, Text: "Moving groups: switched off by --adopt-offsets=false."}), nil
	}
	obstacles := missingAPIs(brokers, apiRemoveMembers, apiStableOffsets)
	mayJoin, err := client.MayJoin(ctx, group)
	if err != nil {
		return findings, fmt.Errorf("the ACLs for moving groups: %w", err)
	}
	if !mayJoin {
		obstacles = append(obstacles, "the daemon's user lacks READ on the group "+group+" (--check-group names another)")
	}
	return append(findings, verdict("Moving groups", obstacles, topics)), nil
}

// verdict judges a feature that also needs READ on the topics that it is used with.
func verdict(feature string, obstacles []string, topics migrate.TopicRights) gateway.Finding {
	answer, reasons := "no", obstacles
	switch {
	case len(topics.Unreadable) > 0:
		reasons = append(slices.Clone(obstacles), "the daemon's user lacks "+topics.MissingACL())
		if obstacles == nil && topics.Readable > 0 {
			answer = "partly"
		}
	case obstacles != nil:
	case topics.Readable == 0:
		answer, reasons = "unknown", []string{"the brokers have the APIs, but report no topic that the daemon's user may READ"}
	default:
		return gateway.Finding{OK: true, Text: fmt.Sprintf("%s: yes, on each topic that the daemon's user can see (%d).", feature, topics.Readable)}
	}
	return gateway.Finding{Text: fmt.Sprintf("%s: %s; %s.", feature, answer, strings.Join(reasons, "; "))}
}
