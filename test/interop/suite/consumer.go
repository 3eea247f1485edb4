package suite

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/test/load"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerVariant makes a driver use the consumer protocol (KIP-848).
const consumerVariant = "consumer"

// Consumers are the clients that have the consumer protocol, set up to use it.
func Consumers() (out []*Client) {
	for _, classic := range Clients() {
		switch classic.Name {
		case "java-4.4", "confluent-kafka", "franz-go":
			c := *classic
			c.Name, c.Variant, c.Classic, c.Patterns = c.Name+"-"+consumerVariant, consumerVariant, classic, true
			out = append(out, &c)
		}
	}
	return out
}

// Consumer is whether the client uses the consumer protocol.
func (c *Client) Consumer() bool { return c.Variant == consumerVariant }

// consumerSession is the session timeout of a scenario, in milliseconds. In the consumer protocol the coordinator sets it.
func consumerSession(kind Kind) string {
	if kind == Static {
		return fmt.Sprint(stepTimeout.Milliseconds()) // No step waits for its end, and a restart on a busy machine has to fit into it.
	}
	return fmt.Sprint(session.Milliseconds())
}

// ConsumerFlags are the flags of a daemon for a scenario with the consumer protocol.
func ConsumerFlags(kind Kind) []string {
	return []string{"--group.consumer.session.timeout.ms=" + consumerSession(kind)}
}

// ConsumerProperties give a broker the session timeout and heartbeat interval of a daemon with [ConsumerFlags].
func ConsumerProperties(kind Kind) map[string]string {
	return map[string]string{
		"group.consumer.session.timeout.ms":        consumerSession(kind),
		"group.consumer.min.session.timeout.ms":    consumerSession(kind),
		"group.consumer.max.session.timeout.ms":    consumerSession(kind),
		"group.consumer.heartbeat.interval.ms":     "1000",
		"group.consumer.min.heartbeat.interval.ms": "1000",
	}
}

// consumerGroup is the answer to ConsumerGroupDescribe. A group of another type is an error.
func (a *admin) consumerGroup(ctx context.Context, group string) (kadm.DescribedConsumerGroup, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	groups, err := a.target.DescribeConsumerGroups(ctx, group)
	if err == nil {
		err = groups[group].Err
	}
	if err != nil {
		return kadm.DescribedConsumerGroup{}, fmt.Errorf("describe consumer group %s: %w", group, err)
	}
	return groups[group], nil
}

// stableConsumers describes the group. It is an error unless the coordinator shows a stable consumer group of exactly the running
// members, each with the protocol that it was told to use.
func (s *scenario) stableConsumers(ctx context.Context) (kadm.DescribedConsumerGroup, error) {
	g, err := s.admin.consumerGroup(ctx, s.group)
	if err != nil {
		return g, err
	}
	const consumerType = 1
	shown, want := map[string]bool{}, map[string]bool{}
	for _, m := range g.Members {
		shown[m.ClientID] = m.MemberType == consumerType
	}
	for name, p := range s.members {
		want[name] = p.client.Consumer()
	}
	if g.State != "Stable" || len(g.Members) != len(want) || !maps.Equal(shown, want) {
		return g, fmt.Errorf("the group is %s with %d members; who uses the consumer protocol: %v, expected %v", g.State, len(g.Members), shown, want)
	}
	return g, nil
}

// awaitConsumers retries stableConsumers.
func (s *scenario) awaitConsumers(ctx context.Context) (g kadm.DescribedConsumerGroup, err error) {
	err = retry(ctx, func(ctx context.Context) (err error) {
		g, err = s.stableConsumers(ctx)
		return err
	})
	return g, err
}

// keptPlaces is an error unless the group has the epoch that it had before, and each member its partitions. Any join, leave or
// expiry raises the epoch; the return of a static member does not.
func (s *scenario) keptPlaces(ctx context.Context, before kadm.DescribedConsumerGroup) error {
	after, err := s.awaitConsumers(ctx)
	if err != nil {
		return err
	}
	if was, is := places(before), places(after); was != is {
		return fmt.Errorf("members lost their places: %s became %s", was, is)
	}
	return nil
}

func places(g kadm.DescribedConsumerGroup) string {
	partitions := map[string]kadm.TopicsList{}
	for _, m := range g.Members {
		id := m.MemberID
		if m.InstanceID != nil {
			id = *m.InstanceID
		}
		partitions[id] = m.Assignment.Sorted()
	}
	return fmt.Sprintf("epoch %d %v", g.Epoch, partitions)
}

// awaitConsumerProtocol waits until each address offers ConsumerGroupHeartbeat, as daemons do once all of them are upgraded.
func awaitConsumerProtocol(ctx context.Context, bootstrap string, encryption *tls.Config) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	for addr := range strings.SplitSeq(bootstrap, ",") {
		err := retry(ctx, func(context.Context) error {
			c, err := load.DialTLS(addr, encryption)
			if err != nil {
				return err
			}
			defer func() { _ = c.Close() }()
			resp, err := c.Request(kmsg.NewPtrApiVersionsRequest())
			if err != nil {
				return err
			}
			heartbeat := func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == kmsg.ConsumerGroupHeartbeat.Int16() }
			if !slices.ContainsFunc(resp.(*kmsg.ApiVersionsResponse).ApiKeys, heartbeat) {
				return fmt.Errorf("%s does not offer the consumer protocol", addr)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
