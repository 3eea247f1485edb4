package differential

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// firstKIP890 is the first version of TxnOffsetCommit and EndTxn that belongs to transaction.version 2.
	firstKIP890 = 5
	// verifyTimeout is how long the daemon waits for Kafka before it tells a producer to retry.
	verifyTimeout = 3 * time.Second
)

// A producer is a transactional producer that speaks one version of TxnOffsetCommit. Its requests to the transaction coordinator
// are not recorded, since the number of retries varies.
type producer struct {
	s       *Script
	name    string // the transactional id
	version int16
	id      int64
	epoch   int16
}

func (s *Script) producer(name string, version int16) *producer {
	s.transactions()
	p := &producer{s: s, name: s.prefix + "." + name, version: version}
	p.init(10 * time.Minute)
	return p
}

// retry repeats a request while the transaction coordinator is loading or busy.
func (s *Script) retry(req kmsg.Request) (resp kmsg.Response) {
	s.until("a final answer to "+apiName(req.Key()), func() bool {
		resp = s.ask(req)
		return !slices.Contains([]int16{14, 15, 16, 51}, codes(resp)[0])
	})
	return resp
}

// must is retry for a request without which the sequence cannot go on.
func (s *Script) must(req kmsg.Request) kmsg.Response {
	resp := s.retry(req)
	if code := codes(resp)[0]; code != 0 {
		s.stop("%s answered %d", apiName(req.Key()), code)
	}
	return resp
}

// init gets a new epoch, which aborts an open transaction.
func (p *producer) init(timeout time.Duration) {
	r := kmsg.NewPtrInitProducerIDRequest()
	r.Version, r.TransactionalID, r.TransactionTimeoutMillis = 4, &p.name, int32(timeout.Milliseconds())
	resp := p.s.must(r).(*kmsg.InitProducerIDResponse)
	p.id, p.epoch = resp.ProducerID, resp.ProducerEpoch
}

func (p *producer) addRequest(g *Group) kmsg.Request {
	return &kmsg.AddOffsetsToTxnRequest{Version: 3, TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Group: g.ID}
}

// begin adds the group to the transaction, if a client of this version would.
func (p *producer) begin(g *Group) {
	if p.version < firstKIP890 {
		p.s.must(p.addRequest(g))
	}
}

// request is a TxnOffsetCommit without a member; by default, of one offset of orders.
func (p *producer) request(g *Group, commits ...commit) *kmsg.TxnOffsetCommitRequest {
	if len(commits) == 0 {
		commits = []commit{{topic: "orders", offset: 7}}
	}
	r := kmsg.NewPtrTxnOffsetCommitRequest()
	r.Version, r.TransactionalID, r.Group, r.ProducerID, r.ProducerEpoch = p.version, p.name, g.ID, p.id, p.epoch
	for _, t := range g.CommitAll(-1, "", nil, commits...).Topics {
		topic := kmsg.TxnOffsetCommitRequestTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, c := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{
				Partition: c.Partition, Offset: c.Offset, LeaderEpoch: c.LeaderEpoch, Metadata: c.Metadata,
			})
		}
		r.Topics = append(r.Topics, topic)
	}
	return r
}

// send sends a TxnOffsetCommit, and repeats it if Kafka has stalled for longer than the daemon waits.
func (p *producer) send(r *kmsg.TxnOffsetCommitRequest) (call *Call) {
	p.s.until("an answer to TxnOffsetCommit", func() bool {
		call = p.s.control().Send(r)
		return !slices.Contains(codes(call.unrecorded()), 15) || call.at.Sub(call.sentAt) < verifyTimeout
	})
	call.label = fmt.Sprintf("step %d, TxnOffsetCommit v%d", len(p.s.steps)+1, r.Version)
	return call
}

// sendAs commits in the name of a member.
func (p *producer) sendAs(g *Group, generation int32, member string, instance *string) *Call {
	r := p.request(g)
	r.Generation, r.MemberID, r.InstanceID = generation, member, instance
	return p.send(r)
}

// stage commits one offset of orders in the transaction.
func (p *producer) stage(g *Group, partition int32, offset int64) {
	p.begin(g)
	p.send(p.request(g, commit{topic: "orders", partition: partition, offset: offset})).Want(0)
}

func (p *producer) endRequest(commit bool) kmsg.Request {
	version := since[int16](p, firstKIP890, 4, firstKIP890)
	return &kmsg.EndTxnRequest{Version: version, TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: commit}
}

func (p *producer) commit() { p.end(true, "CompleteCommit") }
func (p *producer) abort()  { p.end(false, "CompleteAbort") }

func (p *producer) end(commit bool, state string) {
	resp := p.s.must(p.endRequest(commit)).(*kmsg.EndTxnResponse)
	p.epoch = since(p, firstKIP890, p.epoch, resp.ProducerEpoch)
	p.await(state)
}

func (p *producer) await(state string) {
	p.s.until("the transaction to be "+state, func() bool { return p.describe().State == state })
}

func (p *producer) describeRequest() kmsg.Request {
	return &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{p.name}}
}

func (p *producer) describe() kmsg.DescribeTransactionsResponseTransactionState {
	return p.s.ask(p.describeRequest()).(*kmsg.DescribeTransactionsResponse).TransactionStates[0]
}

// since picks what holds for the producer: before below the version, after from it on.
func since[T any](p *producer, version int16, before, after T) T {
	if p.version < version {
		return before
	}
	return after
}

// stableRequest is an OffsetFetch with require_stable.
func (g *Group) stableRequest(topics ...tp) *kmsg.OffsetFetchRequest {
	r := g.FetchRequest(topics...)
	r.RequireStable = true
	return r
}

// wantStable waits until nothing is staged for a partition of orders, and records its offset.
func (g *Group) wantStable(partition int32, want int64) {
	r := g.stableRequest(tp{"orders", []int32{partition}})
	r.Version = 7
	var resp *kmsg.OffsetFetchResponse
	g.s.until("a stable offset", func() bool {
		resp = g.s.ask(r).(*kmsg.OffsetFetchResponse)
		return slices.Equal(codes(resp), []int16{0, 0})
	})
	g.s.Observe(fmt.Sprint("the stable offset of partition ", partition), resp.Topics[0].Partitions[0].Offset, want)
}
