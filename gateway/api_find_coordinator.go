package gateway

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

// The kinds of coordinator that FindCoordinator can ask for (KIP-98, KIP-932).
const (
	coordinatorGroup       = int8(0)
	coordinatorTransaction = int8(1)
)

// FindCoordinator answers a lookup of group coordinators; whether a group exists does not matter. The answer names a live
// broker's id with the address that Metadata names for it, or another daemon if this one has long had no leader. A lookup of
// transaction coordinators is not local: it passes, and its answer is rewritten. Share coordinators, which only brokers need, and
// unknown kinds are refused.
func (d *Directory) FindCoordinator(req *kmsg.FindCoordinatorRequest) (resp *kmsg.FindCoordinatorResponse, local bool) {
	kind := req.CoordinatorType
	if req.Version == 0 {
		kind = coordinatorGroup // Version 0 has no other.
	}
	if kind == coordinatorTransaction {
		return nil, false
	}
	resp = kmsg.NewPtrFindCoordinatorResponse()
	resp.Version = req.Version
	// known is false where Kafka fails the request as a whole; then the entries of the batched form carry a message.
	const shareCoordinator = int8(2)
	known := kind == coordinatorGroup || kind == shareCoordinator
	table := d.known.Table()
	lookup := func(key string) coordinator {
		if kind != coordinatorGroup {
			return noCoordinator(codeInvalidRequest)
		}
		if table.Isolated() && !d.known.Redirects().Has(key, time.Now()) {
			return detour(table, key)
		}
		return coordinatorOf(table, key)
	}
	if req.Version < 4 {
		c := lookup(req.CoordinatorKey)
		resp.ErrorCode, resp.NodeID, resp.Host, resp.Port = c.code, c.id, c.host, c.port
		message := "NONE" // The literal text of Kafka's error 0.
		if c.code != codeNone {
			message = errorText(c.code)
		}
		resp.ErrorMessage = &message
		return resp, true
	}
	resp.Coordinators = make([]kmsg.FindCoordinatorResponseCoordinator, 0, len(req.CoordinatorKeys))
	for _, key := range req.CoordinatorKeys {
		c := lookup(key)
		entry := kmsg.NewFindCoordinatorResponseCoordinator()
		entry.Key, entry.ErrorCode, entry.NodeID, entry.Host, entry.Port = key, c.code, c.id, c.host, c.port
		message := ""
		if !known {
			message = errorText(c.code)
		}
		entry.ErrorMessage = &message
		resp.Coordinators = append(resp.Coordinators, entry)
	}
	return resp, true
}

// A client that asks again so long after an answer does not get through to the coordinator that it was named: librdkafka asks
// at once when it begins to connect, and then once a second.
const (
	stuckAfter = 700 * time.Millisecond
	stuckUntil = 5 * time.Second
)

// unstick refuses a lookup by which a client shows that it cannot reach the coordinator, if the id that it was named was at the
// address of a daemon that is not there. librdkafka may stay with the address that it knew for an id, whatever it is told, and looks
// for the new one only after this error. Its lookups are of versions below 4.
func (u *upstream) unstick(resp *kmsg.FindCoordinatorResponse, now time.Time) {
	if resp.Version >= 4 || resp.ErrorCode != codeNone || u.srv.dir.known.Table().Reachable(resp.NodeID) {
		return
	}
	if _, ok := u.srv.dir.known.Table().Alias(resp.NodeID); ok && u.traits.Load().aliases {
		return // the alias has the same effect, without the delay
	}
	switch since := now.Sub(u.named); {
	case since < stuckAfter:
	case since > stuckUntil:
		u.named = now
	default:
		u.named = time.Time{}
		none, message := noCoordinator(codeCoordinatorNotAvailable), errorText(codeCoordinatorNotAvailable)
		resp.ErrorCode, resp.ErrorMessage, resp.NodeID, resp.Host, resp.Port = none.code, &message, none.id, none.host, none.port
	}
}

// coordinator is one answer of a lookup.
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
		return noCoordinator(codeCoordinatorNotAvailable)
	}
	host, port, ok := t.Advertised(id)
	if !ok {
		return noCoordinator(codeCoordinatorNotAvailable)
	}
	return coordinator{id: id, host: host, port: port}
}

func (d *Directory) rewriteFindCoordinator(version int16, body []byte) ([]byte, error) {
	resp := kmsg.NewPtrFindCoordinatorResponse()
	if err := decode(resp, version, body); err != nil {
		return nil, err
	}
	table := d.known.Table()
	address := func(code *int16, id *int32, host *string, port *int32) {
		if *id < 0 {
			*host, *port = "", -1
			return
		}
		h, p, ok := table.Advertised(*id)
		if !ok {
			d.known.WarnNoPort(*id)
			*code, *id, h, p = codeCoordinatorNotAvailable, -1, "", -1
		}
		*host, *port = h, p
	}
	if version < 4 {
		address(&resp.ErrorCode, &resp.NodeID, &resp.Host, &resp.Port)
	}
	for i := range resp.Coordinators {
		c := &resp.Coordinators[i]
		address(&c.ErrorCode, &c.NodeID, &c.Host, &c.Port)
	}
	return resp.AppendTo(nil), nil
}

// refuseFindCoordinator answers a look-up of transaction coordinators; those of groups are answered without a broker.
func refuseFindCoordinator(_ *upstream, msg kmsg.Request) (wire.Verdict, error) {
	req := msg.(*kmsg.FindCoordinatorRequest)
	resp := req.ResponseKind().(*kmsg.FindCoordinatorResponse)
	c := noCoordinator(codeCoordinatorNotAvailable)
	text := errorText(c.code)
	if req.Version < 4 {
		resp.ErrorCode, resp.ErrorMessage, resp.NodeID, resp.Host, resp.Port = c.code, &text, c.id, c.host, c.port
		return wire.Verdict{Resp: resp}, nil
	}
	none := ""
	for _, key := range req.CoordinatorKeys {
		e := kmsg.NewFindCoordinatorResponseCoordinator()
		e.Key, e.ErrorCode, e.ErrorMessage, e.NodeID, e.Host, e.Port = key, c.code, &none, c.id, c.host, c.port
		resp.Coordinators = append(resp.Coordinators, e)
	}
	return wire.Verdict{Resp: resp}, nil
}

// findCoordinator answers a lookup of groups itself, and passes a lookup of transactions on.
func (u *upstream) findCoordinator(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.FindCoordinatorRequest)
	resp, local := u.srv.dir.FindCoordinator(req)
	if !local {
		return wire.Verdict{Pass: true, Note: u.unsettledKey(req)}, nil
	}
	if err := u.followRedirects(h.ClientID, req, resp); err != nil {
		return wire.Verdict{}, err
	}
	if u.srv.dir.known.Table().Isolated() {
		u.noteStranded(resp)
	} else {
		u.unstick(resp, time.Now())
	}
	answer, err := u.permitLookup(h.ClientID, req, resp)
	return wire.Verdict{Resp: answer}, err
}
