package differential

import (
	"encoding/binary"
	"fmt"

	"github.com/coordinatord/coordinatord/internal/coordinator/txn"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	offsetsTopic      = "__consumer_offsets"
	offsetsPartitions = 4
	// A transaction that includes wideTopic has so many markers that a request can meet it while it ends.
	wideTopic      = "wide"
	widePartitions = 32
)

// partition is where the daemon expects the group's markers.
func (g *Group) partition() int32 { return txn.PartitionOf(g.ID, offsetsPartitions) }

// groupIn names a group that belongs to a partition of the offsets topic. The name differs between the targets.
func (s *Script) groupIn(partition int32) *Group {
	for i := 0; ; i++ {
		if g := s.Group(fmt.Sprint("in", i), 7); g.partition() == partition {
			return g
		}
	}
}

// markers lists a producer's markers in a partition of the offsets topic, each as outcome@epoch.
func (s *Script) markers(partition int32, producerID int64) (found []string) {
	const (
		batchHeader = 12 // first offset and length
		control     = 0x20
	)
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.PartitionMaxBytes = partition, 1<<20
	for {
		r := kmsg.NewPtrFetchRequest()
		r.Version, r.Topics = 11, []kmsg.FetchRequestTopic{{Topic: offsetsTopic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		got := s.ask(r).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if got.ErrorCode != 0 {
			s.stop("fetching markers: error %d", got.ErrorCode)
		}
		var batch kmsg.RecordBatch
		for rest := got.RecordBatches; batch.ReadFrom(rest) == nil; rest = rest[batchHeader+batch.Length:] {
			p.FetchOffset = batch.FirstOffset + int64(batch.LastOffsetDelta) + 1
			var record kmsg.Record
			if batch.Attributes&control != 0 && batch.ProducerID == producerID && record.ReadFrom(batch.Records) == nil {
				outcome := []string{"abort", "commit"}[binary.BigEndian.Uint16(record.Key[2:])]
				found = append(found, fmt.Sprintf("%s@%d", outcome, batch.ProducerEpoch))
			}
		}
		if p.FetchOffset >= got.HighWatermark {
			return found
		}
	}
}

// wantMarkers records the producer's markers in the group's partition.
func (p *producer) wantMarkers(g *Group, want string) {
	p.s.Observe("the markers", p.s.markers(g.partition(), p.id), "["+want+"]")
}

// whileEnding commits transactions, each with a request right behind its EndTxn, until an answer shows that the request came before
// the transaction was complete. It returns the number of transactions.
func (p *producer) whileEnding(g *Group, what string, request func() kmsg.Request, met func(kmsg.Response) bool) (ended int) {
	s := p.s
	wide := kmsg.AddPartitionsToTxnRequestTopic{Topic: wideTopic}
	for i := range int32(widePartitions) {
		wide.Partitions = append(wide.Partitions, i)
	}
	s.until(what, func() bool {
		s.must(p.addRequest(g))
		s.must(&kmsg.AddPartitionsToTxnRequest{
			Version: 3, TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Topics: []kmsg.AddPartitionsToTxnRequestTopic{wide},
		})
		end := s.control().Send(p.endRequest(true))
		p.epoch = since(p, firstKIP890, p.epoch, p.epoch+1)
		resp := s.ask(request())
		if code := codes(end.unrecorded())[0]; code != 0 {
			s.stop("EndTxn answered %d", code)
		}
		ended++
		return met(resp)
	})
	s.steps = append(s.steps, Step{Label: what, Kind: "seen"})
	return ended
}

// transactEarly commits a transaction with a group on a Kafka that has no offsets topic yet, and notes its producer for rule T2.
func (t *Target) transactEarly() error {
	steps, _ := newScript(t, "early").play(func(s *Script) {
		s.admin = s.dial(t.Broker, "control", new("control"))
		p := s.producer("p", 4)
		p.begin(s.groupIn(0))
		p.commit()
		t.earlyProducer = p.id
		r := &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: new(offsetsTopic)}}}
		s.Observe("Metadata of "+offsetsTopic, s.ask(r).(*kmsg.MetadataResponse).Topics[0].ErrorCode, 3)
	})
	if why := steps[len(steps)-1].unfit(); why != "" {
		return fmt.Errorf("a transaction without %s: %s", offsetsTopic, why)
	}
	return nil
}
