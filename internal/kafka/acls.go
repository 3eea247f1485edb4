package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// An ACL is one of Kafka's access control entries, with the resources that it applies to.
type ACL struct {
	Principal string // such as User:alice; User:* is everybody
	Host      string // an address, or * for all
	Deny      bool
	Operation kmsg.ACLOperation
	Resource  kmsg.ACLResourceType
	Name      string // * is every resource of the type, unless it is a prefix
	Prefixed  bool
}

// ErrNoAuthorizer means that Kafka has no ACLs, and permits everything.
var ErrNoAuthorizer = errors.New("the brokers have no authorizer")

// ErrACLsWithheld means that Kafka has an authorizer, and will not list its ACLs. Some authorizers cannot.
var ErrACLsWithheld = errors.New("the brokers do not list their ACLs")

// ReadACLs returns all ACLs, sorted. Without DESCRIBE on the cluster, [ErrACLsWithheld] comes with [kerr.ClusterAuthorizationFailed].
func ReadACLs(ctx context.Context, client kmsg.Requestor) ([]ACL, error) {
	req := kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	resp, err := req.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	switch {
	case errors.Is(err, kerr.SecurityDisabled), err != nil && resp == nil && lacksACLs(ctx, client):
		return nil, ErrNoAuthorizer
	case err != nil && resp != nil && !kerr.IsRetriable(err):
		return nil, fmt.Errorf("%w: %w", ErrACLsWithheld, err)
	case err != nil:
		return nil, fmt.Errorf("describe the ACLs: %w", err)
	}
	var acls []ACL
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			acls = append(acls, ACL{
				Principal: a.Principal, Host: a.Host, Deny: a.PermissionType == kmsg.ACLPermissionTypeDeny, Operation: a.Operation,
				Resource: r.ResourceType, Name: r.ResourceName, Prefixed: r.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed,
			})
		}
	}
	slices.SortFunc(acls, func(a, b ACL) int {
		if order := cmp.Or(cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Operation, b.Operation)); order != 0 {
			return order
		}
		return cmp.Compare(a.String(), b.String())
	})
	return acls, nil
}

// lacksACLs reports whether a broker says that it has no DescribeAcls, as some hosted services do.
func lacksACLs(ctx context.Context, client kmsg.Requestor) bool {
	req := kmsg.ApiVersionsRequest{ClientSoftwareName: SoftwareName, ClientSoftwareVersion: "0"}
	resp, err := req.RequestWith(ctx, client)
	return err == nil && resp.ErrorCode == 0 &&
		!slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == kmsg.DescribeACLs.Int16() })
}

// String describes the ACL as in "DENY User:alice READ on the TOPIC orders from 192.0.2.7".
func (a ACL) String() string {
	permission, pattern := kmsg.ACLPermissionTypeAllow, ""
	if a.Deny {
		permission = kmsg.ACLPermissionTypeDeny
	}
	if a.Prefixed {
		pattern = "prefix "
	}
	return fmt.Sprintf("%s %s %s on the %s %s%s from %s", permission, a.Principal, a.Operation, a.Resource, pattern, a.Name, a.Host)
}
