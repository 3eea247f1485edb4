package groups

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
)

// FindCoordinator does not name the type of its group, and a share group is served only by its coordinator in Kafka. So Kafka's
// NOT_COORDINATOR redirects the group: its later lookups are forwarded to Kafka (ADR 25).

func (cn *Conn) redirect(group string) { cn.cfg.Metadata.Redirects().Add(group, time.Now()) }

// redirectElsewhere redirects and returns those groups whose coordinator in Kafka is another broker than the port's.
func (cn *Conn) redirectElsewhere(clientID string, groups []string) (redirected []string, err error) {
	if cn.brokerID < 0 || len(cn.cfg.Metadata.Table().IDs()) < 2 {
		return nil, nil
	}
	found, err := cn.kafkaCoordinators(clientID, groups)
	for _, name := range groups {
		if c, ok := found[name]; ok && c.id != cn.brokerID {
			cn.redirect(name)
			redirected = append(redirected, name)
		}
	}
	return redirected, err
}

// FollowRedirects names Kafka's coordinator for the redirected groups of a lookup. Where Kafka names none, resp stays as it is,
// because the daemon may have a group of the same name.
func (cn *Conn) FollowRedirects(clientID string, req *kmsg.FindCoordinatorRequest, resp *kmsg.FindCoordinatorResponse) error {
	keys := req.CoordinatorKeys
	if req.Version < messages.FindBatched {
		keys = []string{req.CoordinatorKey}
	}
	var groups []string
	now := time.Now()
	for _, key := range keys {
		if req.CoordinatorType == messages.CoordinatorGroup && cn.cfg.Metadata.Redirects().Has(key, now) {
			groups = append(groups, key)
		}
	}
	found, err := cn.kafkaCoordinators(clientID, groups)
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

// coordinator is a broker with its advertised address.
type coordinator struct {
	id   int32
	host string
	port int32
}

// kafkaCoordinators returns Kafka's coordinators with their advertised addresses, for those groups that have one now. The lookup
// also makes Kafka create __consumer_offsets.
func (cn *Conn) kafkaCoordinators(clientID string, groups []string) (map[string]coordinator, error) {
	if len(groups) == 0 {
		return nil, nil
	}
	version := min(messages.FindBatched, cn.cfg.Metadata.MaxVersion(kmsg.FindCoordinator.Int16(), cn.brokerID))
	perRequest := len(groups)
	if version < messages.FindBatched {
		perRequest = 1
	}
	found := map[string]coordinator{}
	for keys := range slices.Chunk(groups, perRequest) {
		msg, err := cn.upstream.TryRoundTrip(clientID, &kmsg.FindCoordinatorRequest{Version: version, CoordinatorKey: keys[0], CoordinatorKeys: keys}, messages.BrokerReadTimeout)
		if msg == nil {
			return found, err
		}
		resp := msg.(*kmsg.FindCoordinatorResponse)
		if version < messages.FindBatched {
			resp.Coordinators = []kmsg.FindCoordinatorResponseCoordinator{{Key: keys[0], NodeID: resp.NodeID, ErrorCode: resp.ErrorCode}}
		}
		for _, c := range resp.Coordinators {
			if host, port, ok := cn.cfg.Metadata.Table().Advertised(c.NodeID); ok && c.ErrorCode == errcode.None {
				found[c.Key] = coordinator{id: c.NodeID, host: host, port: port}
			}
		}
	}
	return found, nil
}
