package hostacl

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

const (
	// AddressGroups is the prefix of the groups by which the daemon finds its address.
	AddressGroups = "coordinatord-address-"
	// addressSession is the clients' default, and so within the limits of all brokers.
	addressSession = 45 * time.Second
	addressPoll    = 20 * time.Millisecond
)

// ownAddress returns the address at which Kafka sees the daemon, which behind NAT is none of its own. Kafka tells it only of the members
// of a group. So the daemon joins a new group, describes it, and deletes it.
func (w *Watcher) ownAddress(ctx context.Context) (netip.Addr, error) {
	client, err := w.kafka.NewClusterClient() // Kafka holds the join, and with it a connection
	if err != nil {
		return netip.Addr{}, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, w.kafka.Patience(kafka.RequestTimeout))
	defer cancel()
	group, admin := AddressGroups+rand.Text(), kadm.NewClient(client)

	// The member is listed at once, long before the initial rebalance delay lets its join end.
	joining, endJoin := context.WithCancelCause(ctx)
	var joined sync.WaitGroup
	joined.Go(func() {
		if err := join(joining, client, group); err != nil {
			endJoin(err)
		}
	})
	host, err := awaitHost(joining, admin, group)
	endJoin(nil)
	joined.Wait()
	if err != nil {
		return netip.Addr{}, fmt.Errorf("join the group %s: %w", group, err)
	}
	// Without these the member expires, and Kafka removes the empty group.
	_, _ = admin.LeaveGroup(ctx, kadm.LeaveGroup(group).InstanceIDs(group))
	_, _ = admin.DeleteGroup(ctx, group)
	addr, err := netip.ParseAddr(host[strings.LastIndex(host, "/")+1:]) // Java writes name/address
	return addr.Unmap().WithZone(""), err
}

// join joins as a static member, which needs no member id.
func join(ctx context.Context, client *kgo.Client, group string) error {
	req := kmsg.JoinGroupRequest{
		Group: group, InstanceID: &group, SessionTimeoutMillis: int32(addressSession.Milliseconds()), RebalanceTimeoutMillis: int32(addressSession.Milliseconds()),
		ProtocolType: kafka.SoftwareName, Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "address", Metadata: []byte{}}},
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// awaitHost returns the host of a group's first member.
func awaitHost(ctx context.Context, admin *kadm.Client, group string) (string, error) {
	for {
		described, _ := admin.DescribeGroups(ctx, group) // the join reports what is wrong
		if members := described[group].Members; len(members) > 0 {
			return members[0].ClientHost, nil
		}
		if !await.Sleep(ctx, addressPoll) {
			return "", context.Cause(ctx)
		}
	}
}
