package gateway

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/gateway/internal/errcode"
	"github.com/coordinatord/coordinatord/gateway/internal/messages"
)

// FindCoordinator does not name the type of its group, and a share group is served only by its coordinator in Kafka. So Kafka's
// NOT_COORDINATOR redirects the group: its later lookups are forwarded to Kafka (ADR 25).

func (u *upstream) redirect(group string) { u.srv.dir.metadata.Redirects().Add(group, time.Now()) }

// redirectElsewhere redirects and returns those groups whose coordinator in Kafka is another broker than the port's.
func (u *upstream) redirectElsewhere(clientID string, groups []string) (redirected []string, err error) {
	if u.broker < 0 || len(u.srv.dir.metadata.Table().IDs()) < 2 {
		return nil, nil
	}
	found, err := u.kafkaCoordinators(clientID, groups)
	for _, name := range groups {
		if c, ok := found[name]; ok && c.id != u.broker {
			u.redirect(name)
			redirected = append(redirected, name)
		}
	}
	return redirected, err
}

// followRedirects names Kafka's coordinator for the redirected groups of a lookup. Where Kafka names none, resp stays as it is,
// because the daemon may have a group of the same name.
func (u *upstream) followRedirects(clientID string, req *kmsg.FindCoordinatorRequest, resp *kmsg.FindCoordinatorResponse) error {
	keys := req.CoordinatorKeys
	if req.Version < messages.FindBatched {
		keys = []string{req.CoordinatorKey}
	}
	var groups []string
	now := time.Now()
	for _, key := range keys {
		if req.CoordinatorType == messages.CoordinatorGroup && u.srv.dir.metadata.Redirects().Has(key, now) {
			groups = append(groups, key)
		}
	}
	found, err := u.kafkaCoordinators(clientID, groups)
	if c, ok := found[req.CoordinatorKey]; ok && req.Version < messages.FindBatched {
		resp.NodeID, resp.Host, resp.Port = c.id, c.host, c.port
	}
	for i := range resp.Coordinators {
		entry := &resp.Coordinators[i]
		if c, ok := found[entry.Key]; ok {
			entry.NodeID, entry.Host, entry.Port = c.id, c.host, c.port
		}
	}
	return err
}

// kafkaCoordinators returns Kafka's coordinators with their advertised addresses, for those groups that have one now. The lookup
// also makes Kafka create __consumer_offsets.
func (u *upstream) kafkaCoordinators(clientID string, groups []string) (map[string]coordinator, error) {
	if len(groups) == 0 {
		return nil, nil
	}
	version := min(messages.FindBatched, u.srv.dir.metadata.MaxVersion(kmsg.FindCoordinator.Int16(), u.broker))
	perRequest := len(groups)
	if version < messages.FindBatched {
		perRequest = 1
	}
	found := map[string]coordinator{}
	for keys := range slices.Chunk(groups, perRequest) {
		msg, err := u.TryRoundTrip(clientID, &kmsg.FindCoordinatorRequest{Version: version, CoordinatorKey: keys[0], CoordinatorKeys: keys}, messages.BrokerReadTimeout)
		if msg == nil {
			return found, err
		}
		resp := msg.(*kmsg.FindCoordinatorResponse)
		if version < messages.FindBatched {
			resp.Coordinators = []kmsg.FindCoordinatorResponseCoordinator{{Key: keys[0], NodeID: resp.NodeID, ErrorCode: resp.ErrorCode}}
		}
		for _, c := range resp.Coordinators {
			if host, port, ok := u.srv.dir.metadata.Table().Advertised(c.NodeID); ok && c.ErrorCode == errcode.None {
				found[c.Key] = coordinator{id: c.NodeID, host: host, port: port}
			}
		}
	}
	return found, nil
}
