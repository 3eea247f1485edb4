package gateway

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

// FindCoordinator serves a lookup of group coordinators, whether or not the groups exist. The response names a live broker's id with its
// advertised address, or another daemon if this one has long had no leader. For transaction coordinators local is false: the request is
// forwarded, and its response rewritten. Share coordinators, which only brokers need, and unknown types get INVALID_REQUEST.
func (d *Directory) FindCoordinator(req *kmsg.FindCoordinatorRequest) (resp *kmsg.FindCoordinatorResponse, local bool) {
	kind := req.CoordinatorType
	if req.Version == 0 {
		kind = messages.CoordinatorGroup // Version 0 has no other.
	}
	if kind == messages.CoordinatorTransaction {
		return nil, false
	}
	resp = kmsg.NewPtrFindCoordinatorResponse()
	resp.Version = req.Version
	// known is false where Kafka fails the request as a whole; then the entries of the batched form carry a message.
	const shareCoordinator = int8(2)
	known := kind == messages.CoordinatorGroup || kind == shareCoordinator
	table := d.metadata.Table()
	lookup := func(key string) coordinator {
		if kind != messages.CoordinatorGroup {
			return noCoordinator(errcode.InvalidRequest)
		}
		if table.Isolated() && !d.metadata.Redirects().Has(key, time.Now()) {
			return detour(table, key)
		}
		return coordinatorOf(table, key)
	}
	if req.Version < 4 {
		c := lookup(req.CoordinatorKey)
		resp.ErrorCode = c.code
		resp.NodeID = c.id
		resp.Host = c.host
		resp.Port = c.port
		message := "NONE" // The literal text of Kafka's error 0.
		if c.code != errcode.None {
			message = errcode.Text(c.code)
		}
		resp.ErrorMessage = &message
		return resp, true
	}
	resp.Coordinators = make([]kmsg.FindCoordinatorResponseCoordinator, 0, len(req.CoordinatorKeys))
	for _, key := range req.CoordinatorKeys {
		c := lookup(key)
		entry := kmsg.NewFindCoordinatorResponseCoordinator()
		entry.Key = key
		entry.ErrorCode = c.code
		entry.NodeID = c.id
		entry.Host = c.host
		entry.Port = c.port
		message := ""
		if !known {
			message = errcode.Text(c.code)
		}
		entry.ErrorMessage = &message
		resp.Coordinators = append(resp.Coordinators, entry)
	}
	return resp, true
}

// A client that repeats its lookup within this interval cannot reach the coordinator that it was given: librdkafka sends one when it
// begins to connect, and then one a second.
const (
	stuckAfter = 700 * time.Millisecond
	stuckUntil = 5 * time.Second
)

// forceRediscovery fails a repeated lookup with COORDINATOR_NOT_AVAILABLE if the coordinator's id was last advertised at a daemon that
// is down. librdkafka may keep the old address of an id despite new metadata, and resolves it again only after this error. Its lookups
// have versions below 4.
func (u *upstream) forceRediscovery(resp *kmsg.FindCoordinatorResponse, now time.Time) {
	if resp.Version >= 4 || resp.ErrorCode != errcode.None || u.srv.dir.metadata.Table().Reachable(resp.NodeID) {
		return
	}
	if _, ok := u.srv.dir.metadata.Table().Alias(resp.NodeID); ok && u.client.Library().Aliases {
		return // the alias has the same effect, without the delay
	}
	switch since := now.Sub(u.coordinatorNamedAt); {
	case since < stuckAfter:
	case since > stuckUntil:
		u.coordinatorNamedAt = now
	default:
		u.coordinatorNamedAt = time.Time{}
		none, message := noCoordinator(errcode.CoordinatorNotAvailable), errcode.Text(errcode.CoordinatorNotAvailable)
		resp.ErrorCode = none.code
		resp.ErrorMessage = &message
		resp.NodeID = none.id
		resp.Host = none.host
		resp.Port = none.port
	}
}

// coordinator is the result of a lookup for one key.
type coordinator struct {
	code int16
	id   int32
	host string
	port int32
}

func noCoordinator(code int16) coordinator { return coordinator{code: code, id: -1, port: -1} }

func coordinatorOf(t *kafka.Table, group string) coordinator {
	id, ok := t.Coordinator(group)
	if !ok {
		return noCoordinator(errcode.CoordinatorNotAvailable)
	}
	host, port, ok := t.Advertised(id)
	if !ok {
		return noCoordinator(errcode.CoordinatorNotAvailable)
	}
	return coordinator{id: id, host: host, port: port}
}

func (d *Directory) rewriteFindCoordinator(version int16, body []byte) ([]byte, error) {
	resp := kmsg.NewPtrFindCoordinatorResponse()
	if err := messages.Decode(resp, version, body); err != nil {
		return nil, err
	}
	d.advertiseCoordinators(resp)
	return resp.AppendTo(nil), nil
}

// advertiseCoordinators replaces the addresses in a broker's response.
func (d *Directory) advertiseCoordinators(resp *kmsg.FindCoordinatorResponse) {
	table := d.metadata.Table()
	address := func(code *int16, id *int32, host *string, port *int32) {
		if *id < 0 {
			*host, *port = "", -1
			return
		}
		h, p, ok := table.Advertised(*id)
		if !ok {
			d.metadata.WarnNoPort(*id)
			*code = errcode.CoordinatorNotAvailable
			*id = -1
			h = ""
			p = -1
		}
		*host, *port = h, p
	}
	if resp.Version < 4 {
		address(&resp.ErrorCode, &resp.NodeID, &resp.Host, &resp.Port)
	}
	for i := range resp.Coordinators {
		c := &resp.Coordinators[i]
		address(&c.ErrorCode, &c.NodeID, &c.Host, &c.Port)
	}
}

// refuseFindCoordinator fails a lookup that only a broker can serve.
func refuseFindCoordinator(_ *upstream, msg kmsg.Request) (wire.Verdict, error) {
	req := msg.(*kmsg.FindCoordinatorRequest)
	resp := req.ResponseKind().(*kmsg.FindCoordinatorResponse)
	c := noCoordinator(errcode.CoordinatorNotAvailable)
	text := errcode.Text(c.code)
	if req.Version < 4 {
		resp.ErrorCode = c.code
		resp.ErrorMessage = &text
		resp.NodeID = c.id
		resp.Host = c.host
		resp.Port = c.port
		return wire.Verdict{Resp: resp}, nil
	}
	none := ""
	for _, key := range req.CoordinatorKeys {
		e := kmsg.NewFindCoordinatorResponseCoordinator()
		e.Key = key
		e.ErrorCode = c.code
		e.ErrorMessage = &none
		e.NodeID = c.id
		e.Host = c.host
		e.Port = c.port
		resp.Coordinators = append(resp.Coordinators, e)
	}
	return wire.Verdict{Resp: resp}, nil
}

// findCoordinator serves a lookup of groups, and forwards a lookup of transactions.
func (u *upstream) findCoordinator(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.FindCoordinatorRequest)
	u.client.NoteLookup(h.ClientID, req)
	if v, err := u.repeatCoordinator(req); v.Resp != nil || err != nil {
		return v, err
	}
	resp, local := u.srv.dir.FindCoordinator(req)
	if !local {
		return wire.Verdict{Pass: true, Note: u.detouredKey(req)}, nil
	}
	if err := u.groups.FollowRedirects(h.ClientID, req, resp); err != nil {
		return wire.Verdict{}, err
	}
	if err := u.nameKafkaCoordinators(h.ClientID, req, resp); err != nil {
		return wire.Verdict{}, err
	}
	if u.srv.dir.metadata.Table().Isolated() {
		u.noteNoCoordinator(resp)
	} else {
		u.forceRediscovery(resp, time.Now())
	}
	permitted, err := u.permitLookup(h.ClientID, req, resp)
	u.noteCoordinator(req, permitted)
	return wire.Verdict{Resp: permitted}, err
}

// nameKafkaCoordinators replaces the entries of a lookup whose groups have Kafka as their home by Kafka's own.
func (u *upstream) nameKafkaCoordinators(clientID string, req *kmsg.FindCoordinatorRequest, resp *kmsg.FindCoordinatorResponse) error {
	needsNoLeader := func(group string) bool {
		route := u.srv.groups.Route(group)
		return route.Kafka || route.Expiring // a detour may lead to a dead daemon, which revokes nothing
	}
	part := *req
	part.CoordinatorKeys = slices.DeleteFunc(slices.Clone(req.CoordinatorKeys), func(key string) bool { return !needsNoLeader(key) })
	single := req.Version < messages.FindBatched && needsNoLeader(req.CoordinatorKey)
	if req.CoordinatorType != messages.CoordinatorGroup || !single && len(part.CoordinatorKeys) == 0 {
		return nil
	}
	msg, err := u.TryRoundTrip(clientID, &part, messages.BrokerReadTimeout)
	if err != nil {
		return err
	}
	if msg == nil {
		refusal, _ := refuseFindCoordinator(u, &part) // it never fails
		msg = refusal.Resp
	}
	found := msg.(*kmsg.FindCoordinatorResponse)
	u.srv.dir.advertiseCoordinators(found)
	byKey := make(map[string]kmsg.FindCoordinatorResponseCoordinator, len(found.Coordinators))
	for _, c := range found.Coordinators {
		byKey[c.Key] = c
	}
	for i := range resp.Coordinators {
		if c, ok := byKey[resp.Coordinators[i].Key]; ok {
			resp.Coordinators[i] = c
		}
	}
	if single {
		*resp = *found
	}
	return nil
}
