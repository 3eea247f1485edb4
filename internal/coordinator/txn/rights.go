package txn

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

// Rules has one transactional id and one group for each set of names that Kafka's ACLs treat alike. So what holds for these names holds
// for all, whichever principal and host Kafka takes the daemon for, and whether or not it is a super user.
type Rules struct {
	ids, groups []string
	broker      int32 // whose ACLs these are
}

// ErrNoAuthorizer says that Kafka permits everything to everybody.
var ErrNoAuthorizer = errors.New("the brokers have no authorizer")

// Rules reads the ACLs on transactional ids and groups. Its error may be [ErrNoAuthorizer] or a [MissingACL].
func (b *Brokers) Rules(ctx context.Context) (rules Rules, err error) {
	brokers := b.dir.Table().IDs()
	if len(brokers) == 0 {
		return rules, kafka.ErrUnknownBroker
	}
	rules.broker = brokers[rand.IntN(len(brokers))] // random, so that a retry avoids a dead broker
	if rules.ids, err = b.representatives(ctx, rules.broker, kmsg.ACLResourceTypeTransactionalId); err != nil {
		return rules, err
	}
	rules.groups, err = b.representatives(ctx, rules.broker, kmsg.ACLResourceTypeGroup)
	return rules, err
}

func (b *Brokers) representatives(ctx context.Context, broker int32, kind kmsg.ACLResourceType) ([]string, error) {
	msg, err := b.source.Request(ctx, broker, &kmsg.DescribeACLsRequest{
		ResourceType: kind, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	})
	if err != nil {
		return nil, err
	}
	resp := msg.(*kmsg.DescribeACLsResponse)
	switch err := kerr.ErrorForCode(resp.ErrorCode); {
	case errors.Is(err, kerr.SecurityDisabled):
		return nil, ErrNoAuthorizer
	case err != nil:
		return nil, needs(fmt.Errorf("cannot read the ACLs: %w", err), kerr.ClusterAuthorizationFailed, "DESCRIBE on the cluster,", "to read the ACLs")
	}
	return representatives(resp.Resources), nil
}

// representatives returns a name that only the wildcard matches, each literal name, and for each prefix a name that no longer pattern
// matches.
func representatives(resources []kmsg.DescribeACLsResponseResource) []string {
	patterns := make([]string, len(resources))
	for i := range resources {
		patterns[i] = resources[i].ResourceName
	}
	slices.Sort(patterns)
	// beyond appends a character with which no pattern continues the prefix.
	beyond := func(prefix string) string {
		for c := '~'; ; c++ {
			name := prefix + string(c)
			if i, _ := slices.BinarySearch(patterns, name); i == len(patterns) || !strings.HasPrefix(patterns[i], name) {
				return name + kafka.SoftwareName
			}
		}
	}
	names := []string{beyond("")}
	for _, r := range resources {
		switch {
		case r.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed:
			names = append(names, beyond(r.ResourceName))
		case r.ResourceName != "*":
			names = append(names, r.ResourceName)
		}
	}
	return names
}

// ProveAdding returns nil if the daemon may add every group to the transactions of every transactional id, and else as a rule a
// [MissingACL]. It changes no transaction, since no producer has the id -1. Any broker will do: Kafka authorizes before it looks for the
// coordinator.
func (b *Brokers) ProveAdding(ctx context.Context, rules Rules) error {
	for i := range max(len(rules.ids), len(rules.groups)) {
		id, group := rules.ids[i%len(rules.ids)], rules.groups[i%len(rules.groups)]
		msg, err := b.source.Request(ctx, rules.broker, &kmsg.AddOffsetsToTxnRequest{TransactionalID: id, ProducerID: -1, ProducerEpoch: -1, Group: group})
		if err != nil {
			return err
		}
		switch code := msg.(*kmsg.AddOffsetsToTxnResponse).ErrorCode; code {
		case kerr.InvalidProducerIDMapping.Code, kerr.NotCoordinator.Code, kerr.CoordinatorNotAvailable.Code, kerr.CoordinatorLoadInProgress.Code:
		case kerr.TransactionalIDAuthorizationFailed.Code:
			return MissingACL(fmt.Sprintf("WRITE on all transactional ids, and is denied %q", id))
		case kerr.GroupAuthorizationFailed.Code:
			return MissingACL(fmt.Sprintf("READ on all groups, and is denied %q", group))
		default:
			return fmt.Errorf("AddOffsetsToTxn without a producer got the error code %d", code)
		}
	}
	return nil
}
