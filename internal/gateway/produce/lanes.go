package produce

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/gateway/catalog"
	"github.com/coordinatord/coordinatord/internal/gateway/clients"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/wire"
)

// A producer that is shown the lanes of a topic chooses among all of its numbers. Their count is a multiple of the real one, so number v
// stands for partition v modulo the real count. Only requests of scoped clients are translated: for any other client a high number may be a new
// partition that this daemon does not know yet.

// Produce handles a request that [Conn.Peek] has selected.
func (cn *Conn) Produce(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.ProduceRequest)
	plan, now := newProducePlan(req), time.Now()
	for i := range req.Topics {
		cn.noteTopic([]byte(topicKey(req.Version, req.Topics[i].Topic, req.Topics[i].TopicID)), now)
		if !cn.planTopic(plan, cn.peeked.client, &req.Topics[i]) {
			return Refuse(req)
		}
	}
	switch {
	case !plan.translated:
		return wire.Verdict{Pass: true}, nil
	case req.Acks == 0 && len(plan.resp.Topics)+len(plan.transactional) > 0:
		return wire.Verdict{}, errors.New("refused a transactional batch with acks=0")
	}
	return cn.sendPlan(h, plan)
}

// planTopic adds a topic of the request to the plan. It returns false if the topic has lanes and its partition count is not known.
func (cn *Conn) planTopic(plan *producePlan, client *clients.Producer, topic *kmsg.ProduceRequestTopic) bool {
	t := catalog.TableOf(cn.cfg.Catalog.LaneTables(), topic.Topic, topic.TopicID)
	if client.CountIn(t) == 0 {
		plan.keep(topic, topic.Partitions...)
		return true
	}
	state := cn.cfg.Catalog.TopicOfTable(t)
	if !state.Known {
		return false
	}
	partitions, limit := t.Real(state.Partitions), t.Limit(state.Partitions)
	var asIs, high []kmsg.ProduceRequestTopicPartition
	for _, entry := range topic.Partitions {
		if !state.Recreated && entry.Partition >= partitions && entry.Partition < limit {
			high = append(high, entry)
		} else {
			asIs = append(asIs, entry)
		}
	}
	transactional := plan.req.TransactionID != nil
	if len(high) > 0 {
		cn.client.NoteTranslated(client, t, transactional)
	}
	// Real partitions come first: they have the older records of a producer whose count has just risen.
	for _, entry := range asIs {
		if transactional && !state.Recreated && entry.Partition >= 0 && entry.Partition < partitions && cn.cfg.Clients.MergesSequences(client, t) {
			plan.sequence(t, entry, entry.Partition)
		} else {
			plan.keep(topic, entry)
		}
	}
	for _, entry := range high {
		switch {
		case transactional:
			plan.sequence(t, entry, entry.Partition%partitions)
		case renumberProducer(entry.Records, entry.Partition):
			plan.translate(topic, entry, entry.Partition%partitions)
		default:
			plan.refuse(topic, entry.Partition, kerr.InvalidRecord, "a transactional batch needs a transactional id in its request")
		}
	}
	return true
}

// renumberProducer gives the batches of a lane number a producer id of their own, in place. Each number has its own sequence numbers, so
// under one id a broker would take a batch for a retry of another number's, acknowledge it and drop it. The id depends only on the
// producer's id and the number, so that a retry is recognised through any daemon. It returns false for a transactional batch, whose
// producer id must be the one that the transaction coordinator knows.
func renumberProducer(records []byte, number int32) bool {
	return split.ReplaceProducers(records, func(id int64) int64 { return laneProducerID(id, number) })
}

// laneProducerID is stored in Kafka's logs and must never change. Kafka counts producer ids up from 0, so none reaches bit 44.
func laneProducerID(id int64, number int32) int64 { return id ^ (1<<62 | int64(number)<<44) }

// producePlan turns one request of a client into requests to the broker. A broker keeps only one entry for each partition of a request,
// so request n has the nth entry of each real partition.
type producePlan struct {
	req        *kmsg.ProduceRequest
	translated bool // the request cannot be forwarded as it is
	requests   []*kmsg.ProduceRequest
	numbers    map[produceEntry][]int32 // the client's number in each request

	transactional []txnEntry // these are sent one by one, after the requests

	resp   *kmsg.ProduceResponse // for the client
	topics map[string]int        // indexes of resp.Topics, by topicKey
}

// produceEntry identifies a real partition.
type produceEntry struct {
	topic     string // see topicKey
	partition int32
}

func newProducePlan(req *kmsg.ProduceRequest) *producePlan {
	return &producePlan{req: req, numbers: map[produceEntry][]int32{}, resp: req.ResponseKind().(*kmsg.ProduceResponse), topics: map[string]int{}}
}

// keep adds entries that stay as they are.
func (p *producePlan) keep(topic *kmsg.ProduceRequestTopic, entries ...kmsg.ProduceRequestTopicPartition) {
	for _, entry := range entries {
		p.add(topic, entry, entry.Partition)
	}
}

func (p *producePlan) translate(topic *kmsg.ProduceRequestTopic, entry kmsg.ProduceRequestTopicPartition, partition int32) {
	p.translated = true
	p.add(topic, entry, partition)
}

func (p *producePlan) sequence(t *lane.Table, entry kmsg.ProduceRequestTopicPartition, partition int32) {
	p.translated = true
	p.transactional = append(p.transactional, txnEntry{entry, t.Topic, t.ID, partition})
}

func (p *producePlan) add(topic *kmsg.ProduceRequestTopic, entry kmsg.ProduceRequestTopicPartition, partition int32) {
	key := produceEntry{topicKey(p.req.Version, topic.Topic, topic.TopicID), partition}
	n := len(p.numbers[key])
	p.numbers[key] = append(p.numbers[key], entry.Partition)
	if n == len(p.requests) {
		req := *p.req
		req.Topics = nil
		p.requests = append(p.requests, &req)
	}
	req := p.requests[n]
	if last := len(req.Topics) - 1; last < 0 || req.Topics[last].Topic != topic.Topic || req.Topics[last].TopicID != topic.TopicID {
		req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{Topic: topic.Topic, TopicID: topic.TopicID, UnknownTags: topic.UnknownTags})
	}
	last := &req.Topics[len(req.Topics)-1]
	entry.Partition = partition
	last.Partitions = append(last.Partitions, entry)
}

func (p *producePlan) refuse(topic *kmsg.ProduceRequestTopic, number int32, code *kerr.Error, reason string) {
	result := kmsg.NewProduceResponseTopicPartition()
	result.Partition = number
	result.ErrorCode = code.Code
	result.ErrorMessage = &reason
	result.BaseOffset = -1
	p.translated = true
	p.report(topic.Topic, topic.TopicID, &result)
}

// report adds a result to the client's response.
func (p *producePlan) report(name string, id [16]byte, result *kmsg.ProduceResponseTopicPartition) {
	key := topicKey(p.req.Version, name, id)
	i, ok := p.topics[key]
	if !ok {
		i, p.topics[key] = len(p.resp.Topics), len(p.resp.Topics)
		p.resp.Topics = append(p.resp.Topics, kmsg.ProduceResponseTopic{Topic: name, TopicID: id})
	}
	p.resp.Topics[i].Partitions = append(p.resp.Topics[i].Partitions, *result)
}

// merge adds the broker's response to request n to the client's.
func (p *producePlan) merge(n int, resp *kmsg.ProduceResponse) error {
	p.resp.ThrottleMillis = max(p.resp.ThrottleMillis, resp.ThrottleMillis)
	for _, b := range resp.Brokers {
		if !slices.ContainsFunc(p.resp.Brokers, func(known kmsg.ProduceResponseBroker) bool { return known.NodeID == b.NodeID }) {
			p.resp.Brokers = append(p.resp.Brokers, b)
		}
	}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			result := &t.Partitions[j]
			numbers := p.numbers[produceEntry{topicKey(resp.Version, t.Topic, t.TopicID), result.Partition}]
			if n >= len(numbers) {
				return fmt.Errorf("the broker's Produce response has partition %d, which the request has not", result.Partition)
			}
			if numbers[n] != result.Partition {
				// A lane number has no leader epoch, without which a hint (KIP-951) is of no use: the client refreshes its metadata.
				result.Partition, result.CurrentLeader = numbers[n], kmsg.NewProduceResponseTopicPartitionCurrentLeader()
			}
			p.report(t.Topic, t.TopicID, result)
		}
	}
	return nil
}

// maxUnreadEntries bounds the entries of the requests that are written before their responses are read. A broker reads no request while
// it cannot write a response, so these must fit into the buffers of the sockets.
const maxUnreadEntries = 128

// sendPlan sends the requests of a plan on the client's connection, after its earlier requests. If the connection fails meanwhile, the
// client's is closed too, as the outcome is unknown.
func (cn *Conn) sendPlan(h wire.Header, plan *producePlan) (wire.Verdict, error) {
	acked := plan.req.Acks != 0
	if acked {
		if err := cn.upstream.AwaitIdle(); err != nil {
			return wire.Verdict{}, err
		}
	}
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(h.ClientID))
	var frame []byte
	read, unread := 0, 0
	for n, req := range plan.requests {
		if err := cn.upstream.Connect(h, acked); err != nil {
			if n > 0 || !cn.upstream.Refusable(h) {
				return wire.Verdict{}, err
			}
			return Refuse(plan.req)
		}
		frame = formatter.AppendRequest(frame[:0], req, h.Corr)
		if err := cn.upstream.Send(frame); err != nil {
			return wire.Verdict{}, err
		}
		for i := range req.Topics {
			unread += len(req.Topics[i].Partitions)
		}
		if !acked || unread < maxUnreadEntries && n < len(plan.requests)-1 {
			continue
		}
		for unread = 0; read <= n; read++ {
			if err := cn.receivePart(h, plan, read); err != nil {
				return wire.Verdict{}, err
			}
		}
	}
	if !acked {
		return wire.Verdict{}, nil
	}
	for i := range plan.transactional {
		e := &plan.transactional[i]
		result, err := cn.produceInSequence(h.ClientID, plan, e)
		if err != nil {
			return wire.Verdict{}, err
		}
		result.Partition = e.Partition
		plan.report(e.topic, e.id, &result)
	}
	refuseViews(cn.cfg.Metadata.Views(), plan.resp)
	body, err := cn.cfg.Rewrite(h.Key, h.Version, plan.resp.AppendTo(nil))
	return wire.Verdict{Body: body}, err
}

// receivePart reads the response to request n of a plan.
func (cn *Conn) receivePart(h wire.Header, plan *producePlan, n int) error {
	body, err := cn.upstream.ReadResponse(wire.Slot{Key: h.Key, Version: h.Version, Corr: h.Corr})
	if err != nil {
		return err
	}
	resp := kmsg.NewPtrProduceResponse()
	if err := messages.Decode(resp, h.Version, body); err != nil {
		return fmt.Errorf("cannot decode the broker's Produce response: %w", err)
	}
	return plan.merge(n, resp)
}
