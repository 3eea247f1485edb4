package gateway

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// CloseBroker closes the client connections that depend on a broker, and returns their number. It is for a broker that this daemon
// cannot reach: requests on those connections would wait until the clients' own timeouts.
func (s *Server) CloseBroker(id int32) (closed int) {
	addr, _ := s.dir.metadata.Table().Upstream(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	for c, u := range s.conns {
		u.mu.Lock()
		depends := !u.closed && (u.broker == id || u.nc != nil && u.peer == addr)
		if depends && u.nc != nil && u.pending.Load() > 0 { // the client will repeat these requests at another daemon
			kafka.ResetAtClose(u.nc, true)
		}
		u.mu.Unlock()
		if depends {
			u.reset()
			go c.Close() // also ends a wait for the broker; closing TLS may block
			closed++
		}
	}
	return closed
}

// brokerUnreachable reports whether this daemon is cut off from the port's broker. A request must then be refused without a wait, or
// CloseBroker comes first: franz-go keeps a coordinator whose connections close, and looks for another only after an error code.
func (u *upstream) brokerUnreachable() bool {
	addr := u.ownAddr()
	return addr != "" && u.srv.dir.metadata.Unreachable(addr)
}

// reset closes the client's connection with a TCP reset. franz-go takes an orderly close before the first response for a missing login,
// and fails the records that it has buffered.
func (u *upstream) reset() {
	kafka.ResetAtClose(u.socket, true)
	_ = u.socket.Close() // before TLS can send close_notify
}

// DismissMembers closes each connection that has sent a request that needs the Raft leader, as soon as it has no request in flight. It
// is for an isolated daemon: a load balancer sends the client's next connection to a daemon that is ready.
func (s *Server) DismissMembers() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c, u := range s.conns {
		if c.Served() || u.needsOtherDaemon.Load() {
			c.Leave()
		}
	}
}

// detour returns a coordinator at another daemon, for a group lookup at an isolated daemon. Every port serves every group, so the lowest
// broker id is used for all, and Metadata has to list few aliases.
func detour(t *kafka.Table, group string) coordinator {
	if ids := t.IDs(); len(ids) > 0 {
		if b, ok := t.Detour(ids[0], group, time.Now()); ok {
			return coordinator{id: b.ID, host: b.Host, port: b.Port}
		}
	}
	return noCoordinator(errcode.CoordinatorNotAvailable)
}

// noteNoCoordinator marks the connection for DismissMembers if an isolated daemon could name no other daemon.
func (u *upstream) noteNoCoordinator(resp *kmsg.FindCoordinatorResponse) {
	none := func(c kmsg.FindCoordinatorResponseCoordinator) bool {
		return c.ErrorCode == errcode.CoordinatorNotAvailable
	}
	if resp.ErrorCode == errcode.CoordinatorNotAvailable || slices.ContainsFunc(resp.Coordinators, none) {
		u.NeedOtherDaemon()
	}
}

// noteTxnRefused records a transactional id whose request was refused for lack of a Raft leader. If the daemon is isolated, the id's
// next lookup names another daemon. Other producers stay: they need no leader, and the other daemons may be dead.
func (u *upstream) noteTxnRefused(id string) {
	if table := u.srv.dir.metadata.Table(); table.Isolated() {
		table.DetourProducer(id)
		u.NeedOtherDaemon()
	}
}

// detouredKey returns the transactional id of a lookup that must name another daemon, or nil.
func (u *upstream) detouredKey(req *kmsg.FindCoordinatorRequest) any {
	for _, key := range append([]string{req.CoordinatorKey}, req.CoordinatorKeys...) {
		if u.srv.dir.metadata.Table().ProducerDetoured(key) {
			return key
		}
	}
	return nil
}

// detourProducer names the port that another daemon has for the transaction coordinator of key.
func detourProducer(table *kafka.Table, key string, resp *kmsg.FindCoordinatorResponse) {
	rename := func(id *int32, host *string, port *int32) {
		if b, ok := table.Detour(*id, key, time.Now()); ok { // false for the id -1 of an error
			*id, *host, *port = b.ID, b.Host, b.Port
		}
	}
	if resp.Version < messages.FindBatched {
		rename(&resp.NodeID, &resp.Host, &resp.Port)
	}
	for i := range resp.Coordinators {
		if c := &resp.Coordinators[i]; c.Key == key {
			rename(&c.NodeID, &c.Host, &c.Port)
		}
	}
}

// addDetours lists the aliases that lookups have named. No address gets a second id; see [kafka.Table.Alias].
func addDetours(table *kafka.Table, resp *kmsg.MetadataResponse) {
	for _, d := range table.Detours() {
		listed := func(b kmsg.MetadataResponseBroker) bool {
			return b.NodeID == d.ID || b.Host == d.Host && b.Port == d.Port
		}
		if !slices.ContainsFunc(resp.Brokers, listed) {
			resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: d.ID, Host: d.Host, Port: d.Port})
		}
	}
}
