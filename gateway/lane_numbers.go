package gateway

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// countFreshFor is the age of a topic's partition count up to which it decides whether a number is blank or a new partition.
	countFreshFor = 250 * time.Millisecond
	// leaderRequestTimeout bounds a request to the leaders of lanes. Clients repeat theirs after NOT_LEADER_OR_FOLLOWER.
	leaderRequestTimeout = 5 * time.Second
)

// laneNumber is the meaning of a partition number that is a lane or blank.
type laneNumber struct {
	// log is the lane's real partition; for a blank, the same as shownAs.
	log fetch.Log
	// shownAs is the real partition whose leader and replicas Metadata shows for the number.
	shownAs int32
	slots   keyrange.Range
	blank   bool
}

// resolveNumber looks a partition number up in a table, which may be nil. ok is false if the broker has to respond: for a real partition,
// for a number that no client was shown, and if the table's topic is deleted.
func (u *upstream) resolveNumber(t *lane.Table, number int32) (n laneNumber, ok bool) {
	if t == nil || number < t.Partitions {
		return n, false
	}
	metadata := u.srv.dir.metadata
	id, inKafka, known := metadata.LookupName(t.Topic)
	mayBeStale := id != t.ID || inKafka <= number && number < t.First
	if (!known || mayBeStale && !metadata.FreshName(t.Topic, countFreshFor)) && time.Since(u.fetch.refreshFailed) >= metadataWait {
		ctx, cancel := context.WithTimeout(u.srv.ctx, metadataWait)
		err := metadata.RefreshTopics(ctx, []string{t.Topic}, nil)
		cancel()
		if id, inKafka, known = metadata.LookupName(t.Topic); err != nil || !known {
			u.fetch.refreshFailed = time.Now()
		}
	}
	partitions := t.Real(inKafka)
	if !known || id != t.ID || partitions <= 0 || number < partitions || number >= t.Limit(inKafka) {
		return n, false
	}
	l, isLane := t.Served(number, inKafka)
	n = laneNumber{log: fetch.Log{Topic: t.Topic, TopicID: t.ID, Partition: l.Partition}, shownAs: number % partitions, slots: l.Range, blank: !isLane}
	if n.blank {
		n.log.Partition = n.shownAs
	}
	return n, true
}

// needsLeader reports whether a broker's code for a lane's real partition leaves the result to that partition's leader. Metadata shows a
// lane at another partition's leader. Brokers check ACLs first, so the client is known to be authorized then.
func needsLeader(code int16) bool {
	switch code {
	case codeNotLeader, kerr.ReplicaNotAvailable.Code, kerr.FencedLeaderEpoch.Code, kerr.UnknownLeaderEpoch.Code:
		return true
	}
	return false
}

// requestAtLeaders sends a request with the daemon's own login to the leaders of its partitions. The response lacks the partitions whose
// leaders cannot be reached; its version may be another than the request's.
func (u *upstream) requestAtLeaders(req kmsg.Request) kmsg.Response {
	ctx, cancel := context.WithTimeout(u.srv.ctx, u.srv.dir.metadata.Patience(leaderRequestTimeout))
	defer cancel()
	if resp, _ := u.srv.dir.metadata.Client().Request(ctx, req); resp != nil { // an error concerns some of the leaders
		return resp
	}
	return req.ResponseKind()
}
