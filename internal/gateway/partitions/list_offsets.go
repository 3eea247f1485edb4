package partitions

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/fetch/serve"
	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

// ListOffsets handles a ListOffsets request that names a view, a lane or a blank. Virtual partitions and lanes have the offsets of
// their real partition. Kafka rejects duplicate partitions, so those with the same real partition and timestamp share one query.
func (cn *Conn) ListOffsets(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.ListOffsetsRequest)
	noteListOffsets(cn.cfg.Readers, h.ClientID, req)
	var targets []offsetTarget
	resolver := cn.fetch.Resolver(h.ClientID)
	for i := range req.Topics {
		for _, p := range req.Topics[i].Partitions {
			targets = append(targets, offsetTarget{resolver.Resolve(req.Topics[i].Topic, p.Partition), p})
		}
	}
	if !slices.ContainsFunc(targets, func(t offsetTarget) bool { return t.Kind != serve.Real }) {
		return wire.Verdict{Pass: true}, nil
	}
	if slices.ContainsFunc(targets, func(t offsetTarget) bool { return t.Kind == serve.Lane }) {
		cn.client.NoteLanes()
	}
	var a, atLeaders offsetQueries
	for _, lanes := range [...]bool{false, true} { // a shared query has the leader epoch of its first partition, and lanes have none
		for i := range targets {
			if t := &targets[i]; t.Numbered() == lanes && t.Partition >= 0 {
				a.add(t)
			}
		}
	}
	atBroker := func(reqs ...kmsg.Request) ([]kmsg.Response, error) {
		return cn.upstream.RoundTrips(h.ClientID, reqs...)
	}
	if err := a.send(req, atBroker); err != nil {
		if errors.Is(err, messages.ErrLostLogin) {
			return wire.Verdict{}, err
		}
		return wire.Verdict{Resp: notLeaderListOffsets(req)}, nil
	}
	for i := range targets {
		if t := &targets[i]; t.Kind == serve.Lane && needsLeader(a.result(t, errcode.UnknownTopic).ErrorCode) {
			atLeaders.add(t)
		}
	}
	own := kmsg.NewPtrListOffsetsRequest()
	own.ReplicaID, own.IsolationLevel = -1, req.IsolationLevel
	_ = atLeaders.send(own, cn.requestsAtLeaders) // it cannot fail
	resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
	for i := range req.Topics {
		t := kmsg.NewListOffsetsResponseTopic()
		t.Topic = req.Topics[i].Topic
		for range req.Topics[i].Partitions {
			t.Partitions, targets = append(t.Partitions, targets[0].response(&a, &atLeaders)), targets[1:]
		}
		resp.Topics = append(resp.Topics, t)
	}
	return wire.Verdict{Resp: resp}, nil
}

// noteListOffsets keeps the evidence of a consumer's reset policy. notes may be nil.
func noteListOffsets(notes *readers.Registry, clientID string, req *kmsg.ListOffsetsRequest) {
	if notes == nil {
		return
	}
	now := time.Now()
	for _, t := range req.Topics {
		other := slices.ContainsFunc(t.Partitions, func(p kmsg.ListOffsetsRequestTopicPartition) bool { return p.Timestamp != kafka.AtEarliest })
		notes.NoteListOffsets(clientID, t.Topic, !other, now)
	}
}

// offsetTarget is one partition of a ListOffsets request.
type offsetTarget struct {
	serve.Target
	requested kmsg.ListOffsetsRequestTopicPartition
}

// response returns the result of a partition, from those of the port's broker and those of other leaders.
func (t *offsetTarget) response(atBroker, atLeaders *offsetQueries) kmsg.ListOffsetsResponseTopicPartition {
	p := atBroker.result(t, errcode.UnknownTopic)
	switch {
	case t.Kind == serve.Lane && needsLeader(p.ErrorCode):
		p = atLeaders.result(t, errcode.NotLeader)
	case t.Kind == serve.Scaled && p.ErrorCode == errcode.None && p.Offset >= 0:
		p.LeaderEpoch = t.ShownEpoch(p.LeaderEpoch)
	case t.Kind == serve.Blank && (p.ErrorCode == errcode.None || needsLeader(p.ErrorCode)):
		// An empty log. If the number becomes a partition, or is a lane that this daemon does not know yet, 0 skips no record.
		p = kmsg.ListOffsetsResponseTopicPartition{Timestamp: -1, Offset: -1}
		if at := t.requested.Timestamp; at == kafka.AtLatest || at == kafka.AtEarliest || at == atEarliestLocal {
			p.Offset = 0
		}
	}
	p.Partition = t.requested.Partition
	if t.Numbered() {
		p.LeaderEpoch = -1
		if p.OldStyleOffsets == nil && p.ErrorCode == errcode.None && p.Offset >= 0 {
			p.OldStyleOffsets = []int64{p.Offset} // for version 0
		}
	}
	return p
}

// atEarliestLocal is the timestamp that requests the first offset on the broker's own disk (KIP-405).
const atEarliestLocal = -4

// offsetQuery is a timestamp to look up in a real partition.
type offsetQuery struct {
	topic     string
	partition int32
	at        int64
}

// offsetQueries spreads queries over as many requests as it takes for none to name a partition twice.
type offsetQueries struct {
	rounds  []map[string][]kmsg.ListOffsetsRequestTopicPartition
	times   map[offsetQuery]int // the number of queries for each partition; the key's timestamp is 0
	results map[offsetQuery]*kmsg.ListOffsetsResponseTopicPartition
}

func (a *offsetQueries) add(t *offsetTarget) {
	topic, p := t.Topic, t.requested
	p.CurrentLeaderEpoch = t.RealEpoch(p.CurrentLeaderEpoch)
	p.Partition = t.Partition
	if t.Numbered() {
		p.CurrentLeaderEpoch = -1
	}
	if a.results == nil {
		a.results, a.times = map[offsetQuery]*kmsg.ListOffsetsResponseTopicPartition{}, map[offsetQuery]int{}
	}
	q := offsetQuery{topic, p.Partition, p.Timestamp}
	if _, requested := a.results[q]; requested {
		return
	}
	a.results[q] = nil
	q.at = 0
	round := a.times[q]
	a.times[q]++
	if round == len(a.rounds) {
		a.rounds = append(a.rounds, map[string][]kmsg.ListOffsetsRequestTopicPartition{})
	}
	a.rounds[round][topic] = append(a.rounds[round][topic], p)
}

// queriesAtOnce bounds the partitions of requests that are in flight together. Their responses fit into a socket's buffer, so the broker
// never stops reading while the daemon still writes.
const queriesAtOnce = 512

// send sends the rounds side by side, in waves of at most queriesAtOnce partitions or one round.
func (a *offsetQueries) send(like *kmsg.ListOffsetsRequest, roundTrips func(...kmsg.Request) ([]kmsg.Response, error)) error {
	for rounds := a.rounds; len(rounds) > 0; {
		var wave []kmsg.Request
		for queries := 0; len(wave) < len(rounds); {
			req := *like
			req.Topics = nil
			for name, partitions := range rounds[len(wave)] {
				t := kmsg.NewListOffsetsRequestTopic()
				t.Topic, t.Partitions = name, partitions
				req.Topics = append(req.Topics, t)
				queries += len(partitions)
			}
			if wave != nil && queries > queriesAtOnce {
				break
			}
			wave = append(wave, &req)
		}
		responses, err := roundTrips(wave...)
		if err != nil {
			return err
		}
		for i, resp := range responses {
			a.note(rounds[i], resp.(*kmsg.ListOffsetsResponse))
		}
		rounds = rounds[len(wave):]
	}
	return nil
}

// note takes the response to a round.
func (a *offsetQueries) note(round map[string][]kmsg.ListOffsetsRequestTopicPartition, resp *kmsg.ListOffsetsResponse) {
	requested := map[offsetQuery]int64{}
	for name, partitions := range round {
		for i := range partitions {
			requested[offsetQuery{name, partitions[i].Partition, 0}] = partitions[i].Timestamp
		}
	}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			if at, ok := requested[offsetQuery{t.Topic, p.Partition, 0}]; ok {
				a.results[offsetQuery{t.Topic, p.Partition, at}] = p
			}
		}
	}
}

// result returns the result of a partition's query, or one with the code missing if there is none.
func (a *offsetQueries) result(t *offsetTarget, missing int16) kmsg.ListOffsetsResponseTopicPartition {
	if found := a.results[offsetQuery{t.Topic, t.Partition, t.requested.Timestamp}]; found != nil {
		return *found
	}
	p := kmsg.NewListOffsetsResponseTopicPartition()
	p.ErrorCode = missing
	p.Timestamp = -1
	p.Offset = -1
	p.LeaderEpoch = -1
	return p
}

// RefuseListOffsets responds with NOT_LEADER_OR_FOLLOWER while no broker can be reached.
func RefuseListOffsets(msg kmsg.Request) (wire.Verdict, error) {
	req := msg.(*kmsg.ListOffsetsRequest)
	return wire.Verdict{Resp: notLeaderListOffsets(req)}, nil
}

func notLeaderListOffsets(req *kmsg.ListOffsetsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
	for i := range req.Topics {
		t := kmsg.NewListOffsetsResponseTopic()
		t.Topic = req.Topics[i].Topic
		for j := range req.Topics[i].Partitions {
			p := kmsg.NewListOffsetsResponseTopicPartition()
			p.Partition, p.ErrorCode = req.Topics[i].Partitions[j].Partition, errcode.NotLeader
			p.Timestamp = -1
			p.Offset = -1
			p.LeaderEpoch = -1
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}
