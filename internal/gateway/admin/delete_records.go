package admin

import (
	"cmp"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/wire"
)

// toHighWatermark is the offset with which DeleteRecords deletes all records.
const toHighWatermark = -1

// deletion is the meaning of one partition of a DeleteRecords request.
type deletion struct {
	number    int32 // in the request
	partition int32 // in Kafka
	offset    int64
	refused   int16 // Kafka's error code; 0: the deletion is forwarded
}

// DeleteRecords keeps the reader of some keys from deleting the records of the other keys of its real partition. It refuses
// views and lanes, and caps the purges of scaled applications.
func (cn *Conn) DeleteRecords(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.DeleteRecordsRequest)
	forwarded := *req
	forwarded.Topics = nil
	deletions, changed := make([][]deletion, len(req.Topics)), false
	for i, t := range req.Topics {
		deletions[i] = cn.deletions(h.ClientID, &t)
		changed = changed || !slices.EqualFunc(deletions[i], t.Partitions, func(d deletion, p kmsg.DeleteRecordsRequestTopicPartition) bool {
			return d == deletion{number: p.Partition, partition: p.Partition, offset: p.Offset}
		})
		if partitions := realDeletions(deletions[i]); partitions != nil {
			forwarded.Topics = append(forwarded.Topics, kmsg.DeleteRecordsRequestTopic{Topic: t.Topic, Partitions: partitions})
		}
	}
	if !changed {
		return wire.Verdict{Pass: true}, nil
	}
	brokerResp, err := cn.forwardRemaining(h.ClientID, &forwarded, forwarded.Topics != nil)
	if err != nil {
		return wire.Verdict{}, err
	}
	resp := brokerResp.(*kmsg.DeleteRecordsResponse)
	results := map[string]deletionResults{}
	for _, t := range resp.Topics {
		results[t.Topic] = deletionResults{}
		for _, p := range t.Partitions {
			results[t.Topic][p.Partition] = p
		}
	}
	resp.Topics = nil
	for i, t := range req.Topics {
		resp.Topics = append(resp.Topics, kmsg.DeleteRecordsResponseTopic{Topic: t.Topic, Partitions: results[t.Topic].of(deletions[i])})
	}
	return wire.Verdict{Resp: resp}, nil
}

func (cn *Conn) deletions(clientID string, t *kmsg.DeleteRecordsRequestTopic) []deletion {
	known := cn.cfg.Catalog.Knowledge()
	scope := known.Client(clientID)
	input := scope.View(t.Topic, [16]byte{})
	readers, mayPurge := known.Purge(scope, t.Topic)
	var processed [][]int64
	for _, app := range readers {
		processed = append(processed, cn.cfg.Catalog.Scaling.Processed(app, app.Input(t.Topic)))
	}
	isView := cn.cfg.Metadata.Views().Named(t.Topic) != nil
	partitions, shown, viewed := cn.client.ShownCounts(clientID, t.Topic)
	deletions := make([]deletion, len(t.Partitions))
	for i, p := range t.Partitions {
		d := deletion{number: p.Partition, partition: p.Partition, offset: p.Offset}
		switch {
		case input != nil && input.Has(d.number):
			d.partition = input.Real(d.number)
		case input != nil:
			d.refused = errcode.UnknownTopic
		case isView || viewed && d.number >= partitions && d.number < shown:
			d.refused = kerr.PolicyViolation.Code
		}
		if !mayPurge {
			d.capAt(0)
		}
		for _, offsets := range processed {
			if d.partition >= 0 && int(d.partition) < len(offsets) {
				d.capAt(offsets[d.partition])
			}
		}
		deletions[i] = d
	}
	return deletions
}

// capAt lowers the offset. The response's low watermark tells the client how much was deleted.
func (d *deletion) capAt(limit int64) {
	if d.offset == toHighWatermark {
		d.offset = math.MaxInt64
	}
	d.offset = min(d.offset, limit)
}

// realDeletions names each real partition once.
func realDeletions(deletions []deletion) (partitions []kmsg.DeleteRecordsRequestTopicPartition) {
	index := map[int32]int{}
	for _, d := range deletions {
		switch at, named := index[d.partition]; {
		case d.refused != 0:
		case named:
			partitions[at].Offset = max(partitions[at].Offset, d.offset)
		default:
			index[d.partition] = len(partitions)
			partitions = append(partitions, kmsg.DeleteRecordsRequestTopicPartition{Partition: d.partition, Offset: d.offset})
		}
	}
	return partitions
}

// deletionResults has a broker's results for one topic, by real partition.
type deletionResults map[int32]kmsg.DeleteRecordsResponseTopicPartition

func (r deletionResults) of(deletions []deletion) (partitions []kmsg.DeleteRecordsResponseTopicPartition) {
	refusedLast := func(a, b deletion) int { return cmp.Compare(a.refused, b.refused) }
	for _, d := range slices.SortedStableFunc(slices.Values(deletions), refusedLast) {
		p, ok := r[d.partition]
		if !ok || d.refused != 0 {
			p = kmsg.DeleteRecordsResponseTopicPartition{LowWatermark: -1, ErrorCode: cmp.Or(d.refused, errcode.UnknownTopic)}
		}
		p.Partition = d.number
		partitions = append(partitions, p)
	}
	return partitions
}
