// Package hostacl keeps clients from getting around Kafka's ACLs by host.
//
// Kafka sees the daemon's address on every connection, and judges each client by the ACLs for that address. For example, alice is denied
// READ on orders from 192.0.2.7. From that host Kafka gives her nothing, but through the daemon it would give her everything. The daemon
// cannot make Kafka see another address, so it refuses each client that could do more through it than from its own address. Two kinds
// of ACL can cause that:
//
//   - one that denies something from the client's address, but not from the daemon's;
//   - one that allows something from the daemon's address, but not from the client's.
//
// [Rules] decides that, and a [Watcher] keeps the rules current. Whatever is not known, such as the principal behind a token, counts
// against the client.
package hostacl

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

// Flag is the setting by which the operator says that no ACL names a host.
const Flag = "assume-no-host-acls"

// ErrForbidden means that Kafka has an authorizer, which does not show the daemon its ACLs.
var ErrForbidden = errors.New("the daemon cannot read Kafka's ACLs, so clients could get around those that name a host: " +
	"grant its user DESCRIBE on the cluster, or set --" + Flag + " if no ACL names a host")

// ErrOwnAddress means that a client is refused only because an ACL that allows a host may be one for the daemon. That can pass by itself,
// so the client should try again.
var ErrOwnAddress = errors.New("an ACL allows a host, and the daemon does not know whether Kafka sees it at that address: " +
	"its user needs READ on the groups with the prefix " + AddressGroups + " to find out")

const (
	wildcard   = "*"
	userPrefix = "User:"
	everybody  = userPrefix + wildcard
)

// A Client is a connection whose user Kafka has accepted.
type Client struct {
	Addr netip.Addr
	User string // empty: not known
	// Claimed means that Kafka may know the client under another name, as with a token. User then counts only if an ACL names it.
	Claimed bool
}

// Rules are Kafka's ACLs at one time. They never change, so a client that they have admitted needs no second look.
type Rules struct {
	all       []kafka.ACL            // sorted; nil unless one of them names a host
	of        map[string][]kafka.ACL // by principal
	byHost    []kafka.ACL            // those that name a host
	daemon    netip.Addr             // as Kafka sees it; zero: not known
	forbidden bool                   // Kafka has refused the last read, so these may be outdated
}

// NamingHosts returns the ACLs that apply to some hosts only.
func NamingHosts(acls []kafka.ACL) []kafka.ACL {
	return slices.DeleteFunc(slices.Clone(acls), func(a kafka.ACL) bool { return a.Host == wildcard })
}

func newRules(acls []kafka.ACL, daemon netip.Addr) *Rules {
	r := &Rules{all: acls, of: map[string][]kafka.ACL{}, byHost: NamingHosts(acls), daemon: daemon}
	for _, a := range acls {
		r.of[a.Principal] = append(r.of[a.Principal], a)
	}
	return r
}

// Forbidden reports whether Kafka no longer lets the daemon read the ACLs. These rules then suffice to keep a client, but not to take a
// new one.
func (r *Rules) Forbidden() bool { return r.forbidden }

// Admit returns the reason for which a client must not use the daemon, or nil. The reason may be shown to the client.
func (r *Rules) Admit(c Client) (doubt error) {
	principal := userPrefix + c.User
	if c.User == "" || c.Claimed && r.of[principal] == nil {
		principal = ""
	}
	for _, a := range r.byHost {
		if !mayApply(a, principal) || !r.favours(a, c.Addr, principal) {
			continue
		}
		if !a.Deny && !r.daemon.IsValid() {
			doubt = ErrOwnAddress
			continue
		}
		if a.Principal != principal && a.Principal != everybody { // the names of other users are not for this client
			return fmt.Errorf("an ACL that names a host may restrict this client at %s, and Kafka cannot enforce it through coordinatord: "+
				"connect to Kafka itself, or log in as a user whom an ACL names", c.Addr)
		}
		return fmt.Errorf("the ACL %q restricts this client at %s, and Kafka cannot enforce it through coordinatord: "+
			"connect to Kafka itself, or give the client the same rights at its own address as at the daemon's", a.String(), c.Addr)
	}
	return doubt
}

// mayApply reports whether an ACL can concern a principal, which is empty if it is not known. Other authorizers also have principals
// such as Group:finance, whose members only they know.
func mayApply(a kafka.ACL, principal string) bool {
	return principal == "" || a.Principal == principal || a.Principal == everybody || !strings.HasPrefix(a.Principal, userPrefix)
}

// favours reports whether an ACL that names a host may give a client more rights through the daemon than it has at its own address.
func (r *Rules) favours(a kafka.ACL, client netip.Addr, principal string) bool {
	// The ACL is harmless unless it holds at one address, and nothing like it at the other.
	holds, other := matches(a.Host, client), r.daemon
	if !a.Deny {
		holds, other = !r.daemon.IsValid() || matches(a.Host, r.daemon), client
	}
	alike := func(b kafka.ACL) bool { return b.Deny == a.Deny && matches(b.Host, other) && covers(b, a) }
	return holds && !slices.ContainsFunc([]string{a.Principal, principal, everybody}, func(p string) bool { return slices.ContainsFunc(r.of[p], alike) })
}

// matches reports whether the host of an ACL includes an address. Kafka resolves no names, so a name includes none.
func matches(host string, addr netip.Addr) bool {
	if network, err := netip.ParsePrefix(host); err == nil {
		return network.Contains(addr)
	}
	named, err := netip.ParseAddr(host)
	return host == wildcard || err == nil && named.Unmap().WithZone("") == addr
}

// covers reports whether an ACL includes the operation and all resources of another one.
func covers(wide, narrow kafka.ACL) bool {
	if wide.Resource != narrow.Resource || !includesOperation(wide, narrow.Operation) {
		return false
	}
	if wide.Prefixed {
		return strings.HasPrefix(narrow.Name, wide.Name) && (narrow.Prefixed || narrow.Name != wildcard)
	}
	return wide.Name == wildcard || !narrow.Prefixed && wide.Name == narrow.Name
}

// implied has the operations that an ALLOW includes. A DENY includes none.
var implied = map[kmsg.ACLOperation]kmsg.ACLOperation{
	kmsg.ACLOperationRead:         kmsg.ACLOperationDescribe,
	kmsg.ACLOperationWrite:        kmsg.ACLOperationDescribe,
	kmsg.ACLOperationDelete:       kmsg.ACLOperationDescribe,
	kmsg.ACLOperationAlter:        kmsg.ACLOperationDescribe,
	kmsg.ACLOperationAlterConfigs: kmsg.ACLOperationDescribeConfigs,
}

func includesOperation(a kafka.ACL, op kmsg.ACLOperation) bool {
	return a.Operation == op || a.Operation == kmsg.ACLOperationAll || !a.Deny && implied[a.Operation] == op
}
