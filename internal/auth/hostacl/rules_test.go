package hostacl

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

const clientHost, daemonHost, otherHost = "192.0.2.1", "192.0.2.2", "192.0.2.3"

// parse reads ACLs of topics such as "deny User:alice read orders 192.0.2.1". A name that ends in - is a prefix.
func parse(t *testing.T, text string) (acls []kafka.ACL) {
	for line := range strings.SplitSeq(strings.NewReplacer("CLIENT", clientHost, "DAEMON", daemonHost, "OTHER", otherHost).Replace(text), "; ") {
		f := strings.Fields(line)
		op, err := kmsg.ParseACLOperation(f[2])
		require.NoError(t, err)
		acls = append(acls, kafka.ACL{
			Deny: f[0] == "deny", Principal: f[1], Operation: op, Resource: kmsg.ACLResourceTypeTopic, Name: f[3], Prefixed: strings.HasSuffix(f[3], "-"), Host: f[4],
		})
	}
	return acls
}

func TestAdmit(t *testing.T) {
	alice := Client{Addr: netip.MustParseAddr(clientHost), User: "alice"}
	for acls, admitted := range map[string]bool{
		"allow User:alice read orders *":                                           true,
		"deny User:alice read orders CLIENT":                                       false,
		"deny User:* read orders CLIENT":                                           false,
		"deny Group:finance read orders CLIENT":                                    false,
		"deny User:alice read orders 192.0.2.0/31":                                 false,
		"deny User:alice read orders 192.0.2.0/24":                                 true,
		"deny User:alice read orders OTHER":                                        true,
		"deny User:alice read orders laptop.example.com":                           true,
		"deny User:bob read orders CLIENT":                                         true,
		"deny User:alice read orders CLIENT; deny User:* all * *":                  true,
		"deny User:alice describe orders CLIENT; deny User:alice read orders *":    false,
		"allow User:alice read orders DAEMON":                                      false,
		"allow User:* read orders OTHER":                                           true,
		"allow User:alice read orders DAEMON; allow User:alice read orders CLIENT": true,
		"allow User:alice read orders DAEMON; allow User:alice read orders OTHER":  false,
		"allow User:alice read orders DAEMON; allow User:bob read orders CLIENT":   false,
		"allow User:alice describe t-a DAEMON; allow User:* write t- CLIENT":       true,
		"allow User:alice read t- DAEMON; allow User:alice read t-a CLIENT":        false,
	} {
		err := newRules(parse(t, acls), netip.MustParseAddr(daemonHost)).Admit(alice)
		require.Equal(t, admitted, err == nil, "%s: %v", acls, err)
	}
}

func TestDoubtCountsAgainstTheClient(t *testing.T) {
	addr := netip.MustParseAddr(clientHost)
	require.ErrorIs(t, newRules(parse(t, "allow User:alice read orders OTHER"), netip.Addr{}).Admit(Client{Addr: addr, User: "alice"}), ErrOwnAddress)

	rules := newRules(parse(t, "deny User:bob read orders CLIENT; allow User:alice read orders *"), netip.MustParseAddr(daemonHost))
	require.NoError(t, rules.Admit(Client{Addr: addr, User: "alice", Claimed: true}))
	for _, c := range []Client{{Addr: addr}, {Addr: addr, User: "token-id", Claimed: true}} {
		err := rules.Admit(c)
		require.Error(t, err)
		require.NotContains(t, err.Error(), "bob")
	}
}

// permits is Kafka's StandardAuthorizer, for alice.
func permits(acls []kafka.ACL, host string, op kmsg.ACLOperation, topic string) bool {
	has := func(deny bool) bool {
		return slices.ContainsFunc(acls, func(a kafka.ACL) bool {
			return a.Deny == deny && (a.Principal == "User:alice" || a.Principal == "User:*") && (a.Host == host || a.Host == "*") &&
				(a.Name == topic || a.Name == "*" && !a.Prefixed || a.Prefixed && strings.HasPrefix(topic, a.Name)) &&
				(a.Operation == op || a.Operation == kmsg.ACLOperationAll || !deny && op == kmsg.ACLOperationDescribe)
		})
	}
	return has(false) && !has(true)
}

func TestAnAdmittedClientGainsNoRight(t *testing.T) {
	ops := []kmsg.ACLOperation{kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationDescribe}
	oneACL := rapid.Custom(func(t *rapid.T) kafka.ACL {
		return kafka.ACL{
			Deny: rapid.Bool().Draw(t, "deny"), Prefixed: rapid.Bool().Draw(t, "prefixed"),
			Principal: rapid.SampledFrom([]string{"User:alice", "User:bob", "User:*"}).Draw(t, "principal"),
			Host:      rapid.SampledFrom([]string{clientHost, daemonHost, otherHost, "*"}).Draw(t, "host"),
			Operation: rapid.SampledFrom(append(ops, kmsg.ACLOperationAll)).Draw(t, "operation"),
			Name:      rapid.SampledFrom([]string{"a", "ab", "*"}).Draw(t, "name"),
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		for _, acls := range rapid.SliceOfN(rapid.SliceOfN(oneACL, 1, 5), 20, 20).Draw(t, "clusters") {
			daemon := rapid.SampledFrom([]netip.Addr{{}, netip.MustParseAddr(daemonHost)}).Draw(t, "daemon")
			user := rapid.SampledFrom([]string{"alice", ""}).Draw(t, "user")
			if newRules(acls, daemon).Admit(Client{Addr: netip.MustParseAddr(clientHost), User: user}) != nil {
				continue
			}
			for _, op := range ops {
				for _, topic := range []string{"a", "ab", "abc", "b"} {
					require.False(t, permits(acls, daemonHost, op, topic) && !permits(acls, clientHost, op, topic), "%v %s: %v", op, topic, acls)
				}
			}
		}
	})
}
