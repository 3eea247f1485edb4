package groups

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/streamsproto"
	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
	"github.com/coordinatord/coordinatord/wire"
)

// The internal topics of a streams group are created with the rights of the member whose heartbeat finds them missing. So the coordinator
// names them in a note of its response, and the gateway creates them on the member's own broker connection.

// minCreatePause is the least time between two attempts of a connection, also when its member's heartbeats are more frequent.
const minCreatePause = time.Second

// streamsConn is a connection's state of streams groups.
type streamsConn struct {
	hasMember bool // a heartbeat has succeeded

	// The last attempt to create internal topics. It is not repeated before retryAt.
	attempted []string
	failure   string // the end of the status detail; "": none
	retryAt   time.Time
}

// permitStreamsHeartbeat checks the topic names of a join, and authorizes the request.
func (cn *Conn) permitStreamsHeartbeat(req *wire.Request, msg *kmsg.StreamsGroupHeartbeatRequest) (wire.Permission, error) {
	var refusal *topology.Refusal
	if msg.Topology != nil {
		refusal = streamsproto.Topology(msg.Topology).CheckNames()
	}
	authorized := req
	if refusal != nil { // Kafka reports it after it has authorized the group, and before it authorizes the topics
		authorized = &wire.Request{Msg: &kmsg.StreamsGroupHeartbeatRequest{Version: msg.Version, Group: msg.Group}, ClientID: req.ClientID}
	}
	if p, err := cn.upstream.Authorize(authorized); err != nil || p.Resp != nil {
		return p, err
	}
	if refusal != nil {
		return wire.Permission{Resp: streamsproto.Refusal(msg.Version, refusal.Code, refusal.Message)}, nil
	}
	return wire.Permission{Finish: func(resp kmsg.Response) (kmsg.Response, error) {
		return resp, cn.finishStreamsHeartbeat(req.ClientID, resp.(*kmsg.StreamsGroupHeartbeatResponse))
	}}, nil
}

// finishStreamsHeartbeat creates the topics of the coordinator's note, and adds the reason for a failure to the status. A failure is never
// an error code, which would be fatal to the application.
func (cn *Conn) finishStreamsHeartbeat(clientID string, resp *kmsg.StreamsGroupHeartbeatResponse) (err error) {
	c := &cn.streams
	c.hasMember = c.hasMember || resp.ErrorCode == errcode.None
	missing := streamsproto.TakeMissing(resp)
	if missing == nil {
		c.attempted = nil
		return nil
	}
	names := make([]string, len(missing))
	for i := range missing {
		names[i] = missing[i].Topic
	}
	if !slices.Equal(names, c.attempted) || !time.Now().Before(c.retryAt) {
		c.failure, err = cn.creator.CreateInternalTopics(clientID, missing)
		if err != nil {
			return err
		}
		c.attempted = names
		c.retryAt = time.Now().Add(max(2*time.Duration(resp.HeartbeatIntervalMillis)*time.Millisecond, minCreatePause))
	}
	for i := range resp.Status {
		if s := &resp.Status[i]; s.StatusCode == int8(topology.MissingInternalTopics) {
			s.StatusDetail += c.failure
		}
	}
	return nil
}
