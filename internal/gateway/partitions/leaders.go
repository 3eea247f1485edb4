package partitions

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// leaderRequestTimeout bounds a request to the leaders of lanes. Clients repeat theirs after NOT_LEADER_OR_FOLLOWER.
const leaderRequestTimeout = 5 * time.Second

// needsLeader reports whether a broker's code for a lane's real partition leaves the result to that partition's leader. Metadata shows a
// lane at another partition's leader. Brokers check ACLs first, so the client is known to be authorized then.
func needsLeader(code int16) bool {
	switch code {
	case errcode.NotLeader, kerr.ReplicaNotAvailable.Code, kerr.FencedLeaderEpoch.Code, kerr.UnknownLeaderEpoch.Code:
		return true
	}
	return false
}

// requestAtLeaders sends a request with the daemon's own login to the leaders of its partitions. The response lacks the partitions whose
// leaders cannot be reached; its version may be another than the request's.
func (cn *Conn) requestAtLeaders(req kmsg.Request) kmsg.Response {
	ctx, cancel := context.WithTimeout(cn.cfg.Context, cn.cfg.Metadata.Patience(leaderRequestTimeout))
	defer cancel()
	if resp, _ := cn.cfg.Metadata.ClientFor(kafka.ForClients).Request(ctx, req); resp != nil { // an error concerns some of the leaders
		return resp
	}
	return req.ResponseKind()
}

// requestsAtLeaders is requestAtLeaders for several requests at once. It never fails.
func (cn *Conn) requestsAtLeaders(reqs ...kmsg.Request) ([]kmsg.Response, error) {
	responses := make([]kmsg.Response, len(reqs))
	var all sync.WaitGroup
	for i, req := range reqs {
		all.Go(func() { responses[i] = cn.requestAtLeaders(req) })
	}
	all.Wait()
	return responses, nil
}
