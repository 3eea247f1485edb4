package acl

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// user is one who can log in, and what the access control lists say of the user.
type user struct {
	name  string
	rules []rule
}

// rule is an entry of an access control list.
type rule struct {
	kind    kmsg.ACLResourceType
	name    string
	pattern kmsg.ACLResourcePatternType
	op      kmsg.ACLOperation
	deny    bool
	host    string // "": every one
}

const (
	group   = kmsg.ACLResourceTypeGroup
	topic   = kmsg.ACLResourceTypeTopic
	literal = kmsg.ACLResourcePatternTypeLiteral
	prefix  = kmsg.ACLResourcePatternTypePrefixed
)

// The rules for transactions: of a producer and of the daemon, and of the daemon alone.
var (
	transacts = rule{kmsg.ACLResourceTypeTransactionalId, transactionalID, literal, kmsg.ACLOperationWrite, false, ""}
	verifies  = []rule{transacts, {topic, "__consumer_offsets", literal, kmsg.ACLOperationRead, false, ""}, {group, own, literal, kmsg.ACLOperationRead, false, ""}}
)

// findsItsAddress lets the daemon see that the host of the user elsewhere is not its own.
var findsItsAddress = rule{group, "coordinatord-address-", prefix, kmsg.ACLOperationAll, false, ""}

// users are one for each kind of permission that Kafka tells apart. super is the one who may do everything.
var users = []user{
	{name: "nobody"},
	{name: "reader", rules: []rule{transacts, {group, own, literal, kmsg.ACLOperationRead, false, ""}, {topic, orders, literal, kmsg.ACLOperationRead, false, ""}}},
	{name: "describer", rules: []rule{transacts, {group, own, literal, kmsg.ACLOperationDescribe, false, ""}, {topic, orders, literal, kmsg.ACLOperationDescribe, false, ""}}},
	{name: "deleter", rules: []rule{{group, own, literal, kmsg.ACLOperationDelete, false, ""}, {topic, orders, literal, kmsg.ACLOperationRead, false, ""}}},
	{name: "configurer", rules: []rule{{group, own, literal, kmsg.ACLOperationAlterConfigs, false, ""}}},
	{name: "prefixed", rules: []rule{transacts, {group, "g-o", prefix, kmsg.ACLOperationAll, false, ""}, {topic, "t-", prefix, kmsg.ACLOperationRead, false, ""}}},
	{name: "barred", rules: []rule{
		{group, "*", literal, kmsg.ACLOperationAll, false, ""},
		{group, own, literal, kmsg.ACLOperationRead, true, ""},
		{topic, "*", literal, kmsg.ACLOperationAll, false, ""},
		{topic, payments, literal, kmsg.ACLOperationRead, true, ""},
	}},
	{name: "blindfolded", rules: []rule{
		transacts,
		{group, "*", literal, kmsg.ACLOperationAll, false, ""},
		{topic, "*", literal, kmsg.ACLOperationAll, false, ""},
		{topic, orders, literal, kmsg.ACLOperationDescribe, true, ""},
	}},
	{name: "grouponly", rules: []rule{transacts, {group, own, literal, kmsg.ACLOperationAll, false, ""}}},
	{name: "topiconly", rules: []rule{{topic, "*", literal, kmsg.ACLOperationAll, false, ""}}},
	{name: "overseer", rules: []rule{{kmsg.ACLResourceTypeCluster, "kafka-cluster", literal, kmsg.ACLOperationDescribe, false, ""}}},
	{name: "elsewhere", rules: []rule{{group, own, literal, kmsg.ACLOperationAll, false, "10.1.1.1"}, {topic, orders, literal, kmsg.ACLOperationAll, false, "10.1.1.1"}}},
	{name: gateway, rules: append([]rule{{topic, "*", literal, kmsg.ACLOperationDescribe, false, ""}, findsItsAddress}, verifies...)},
	{name: super},
}

const (
	super   = testbed.SuperUser
	gateway = "gateway" // the daemon's own user, with all that it needs
)

// freeUsers are the users at a Kafka where a name is everybody's until a rule is about it: without the rules that would close payments and
// the other group.
func freeUsers() (free []user) {
	for _, u := range users {
		u.rules = slices.DeleteFunc(slices.Clone(u.rules), func(r rule) bool { return r.name == "*" || r.pattern == prefix || r.name == payments })
		if u.name == gateway {
			u.rules = append([]rule{{topic, orders, literal, kmsg.ACLOperationDescribe, false, ""}}, verifies...) // that is no longer everybody's
		}
		free = append(free, u)
	}
	return free
}

// acls is the request by which Kafka learns of all rules.
func acls(users []user) kmsg.Request {
	req := kmsg.NewPtrCreateACLsRequest()
	req.Version = 2
	for _, u := range users {
		for _, r := range u.rules {
			c := kmsg.NewCreateACLsRequestCreation()
			c.Principal, c.Host, c.Operation, c.PermissionType = "User:"+u.name, "*", r.op, kmsg.ACLPermissionTypeAllow
			c.ResourceType, c.ResourceName, c.ResourcePatternType = r.kind, r.name, r.pattern
			if r.deny {
				c.PermissionType = kmsg.ACLPermissionTypeDeny
			}
			if r.host != "" {
				c.Host = r.host
			}
			req.Creations = append(req.Creations, c)
		}
	}
	return req
}
