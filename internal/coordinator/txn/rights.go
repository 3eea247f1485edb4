package txn

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

// Rules has one transactional id and one group for each set of names that Kafka's ACLs treat alike. So what holds for these names holds
// for all, whichever principal and host Kafka takes the daemon for, and whether or not it is a super user.
type Rules struct {
	ids, groups []string
	wildcards   bool  // both types have an ACL for all names, so no name is without one
	broker      int32 // whose ACLs these are
}

// Rules reads the ACLs on transactional ids and groups. Its error may be [kafka.ErrNoAuthorizer] or a [MissingACL].
func (b *Brokers) Rules(ctx context.Context) (rules Rules, err error) {
	brokers := b.dir.Table().IDs()
	if len(brokers) == 0 {
		return rules, kafka.ErrUnknownBroker
	}
	rules.broker = brokers[rand.IntN(len(brokers))] // random, so that a retry avoids a dead broker
	acls, err := kafka.ReadACLs(ctx, b.dir.Client().Broker(int(rules.broker)))
	if err != nil {
		return rules, needs(err, kerr.ClusterAuthorizationFailed, "DESCRIBE on the cluster,", "to read the ACLs")
	}
	rules.ids = representatives(acls, kmsg.ACLResourceTypeTransactionalId)
	rules.groups = representatives(acls, kmsg.ACLResourceTypeGroup)
	hasWildcard := func(kind kmsg.ACLResourceType) bool {
		return slices.ContainsFunc(acls, func(a kafka.ACL) bool { return a.Resource == kind && a.Name == "*" && !a.Prefixed })
	}
	rules.wildcards = hasWildcard(kmsg.ACLResourceTypeTransactionalId) && hasWildcard(kmsg.ACLResourceTypeGroup)
	return rules, nil
}

// representatives returns a name that only the wildcard matches, each literal name, and for each prefix a name that no longer pattern
// matches.
func representatives(acls []kafka.ACL, kind kmsg.ACLResourceType) []string {
	acls = slices.DeleteFunc(slices.Clone(acls), func(a kafka.ACL) bool { return a.Resource != kind })
	patterns := make([]string, len(acls))
	for i := range acls {
		patterns[i] = acls[i].Name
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
	for _, a := range acls {
		switch {
		case a.Prefixed:
			names = append(names, beyond(a.Name))
		case a.Name != "*":
			names = append(names, a.Name)
		}
	}
	slices.Sort(names[1:]) // the wildcard stays first: without a right on it, one request settles the matter
	return slices.Compact(names)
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
	if rules.wildcards {
		return nil
	}
	return b.proveSuperUser(ctx, rules.broker)
}

// proveSuperUser tells why Kafka has permitted names without any ACL. If it does so for everybody, the first ACL that an application gets
// would take the right from the daemon. A broker hides the value of that setting, but lists it if it is set.
func (b *Brokers) proveSuperUser(ctx context.Context, broker int32) error {
	const setting = "allow.everyone.if.no.acl.found"
	msg, err := b.source.Request(ctx, broker, &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(broker)), ConfigNames: []string{setting},
	}}})
	if err != nil {
		return err
	}
	if described := msg.(*kmsg.DescribeConfigsResponse).Resources; len(described) == 1 && described[0].ErrorCode == 0 && len(described[0].Configs) == 0 {
		return nil
	}
	return MissingACL("WRITE on the transactional id * and READ on the group *, because its rights may come from " + setting +
		" (if that is false, set --transaction-version 2)")
}
