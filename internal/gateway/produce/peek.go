package produce

import (
	"hash/maphash"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/clients"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/wire"
)

// The first Produce versions that have a feature.
const (
	versionProduceTransactions = 3
	versionProduceFlexible     = 9
	versionProduceID           = 13 // topic ids instead of names
)

const (
	// maxConnTopics bounds the topics that a connection knows to have noted.
	maxConnTopics = 1024
	// unackedSample is how often a connection's request is read whole if nothing else shows all of its topics.
	unackedSample = time.Second
)

// peekState is what a connection keeps from one Produce request to the next.
type peekState struct {
	client    *clients.Producer   // of the last request
	noted     map[uint64]struct{} // hashes of the topics that were noted since renewedAt
	renewedAt time.Time
	sampledAt time.Time // see unackedSample

	tables  *lane.Tables // those for which inScope was computed
	inScope bool         // client is in the scope of a table
}

// Peek is wire.ProducePeeker's PeekProduce. It notes the request's topics, and selects the requests that may name a lane number.
func (cn *Conn) Peek(h wire.Header, clientID, start []byte, more bool) (wire.Route, any) {
	p, now := &cn.peeked, time.Now()
	if p.client == nil || p.client.ID != string(clientID) {
		cn.cfg.Clients.CountProducer(p.client, -1)
		*p = peekState{client: cn.client.NewProducer(string(clientID), h.Version)}
		cn.cfg.Clients.CountProducer(p.client, 1)
	}
	if tables := cn.cfg.Catalog.LaneTables(); tables != p.tables {
		p.tables, p.inScope = tables, p.client.InAnyScope(tables)
	}
	seen := scanProduce(h.Version, start, func(topic []byte) int32 {
		cn.noteTopic(topic, now)
		return cn.firstTranslated(h.Version, start, topic)
	})
	switch {
	case seen.found:
		return wire.Look, nil
	case seen.complete:
		return wire.Forward, nil
	case more:
		return wire.Peek, nil
	case p.inScope:
		return wire.Look, nil
	case seen.acks != 0:
		return wire.Forward, p.client // the response names all topics
	case now.Sub(p.sampledAt) >= unackedSample && h.Size <= cn.cfg.MaxHeldBytes:
		p.sampledAt = now
		return wire.Look, nil
	}
	return wire.Forward, nil
}

var topicSeed = maphash.MakeSeed()

// noteTopic remembers that the connection's client produces to a topic, given by name or id.
func (cn *Conn) noteTopic(topic []byte, now time.Time) {
	p := &cn.peeked
	if now.Sub(p.renewedAt) >= clients.ProducerRenewal || len(p.noted) >= maxConnTopics {
		p.renewedAt, p.noted = now, map[uint64]struct{}{}
	}
	key := maphash.Bytes(topicSeed, topic)
	if _, ok := p.noted[key]; !ok {
		p.noted[key] = struct{}{}
		cn.cfg.Clients.NoteProducer(p.client, string(topic), now)
	}
}

// noNumber is above all partition numbers of a topic.
const noNumber = math.MaxInt32

// firstTranslated returns the lowest number of a topic, given by name or id, whose batches may have to be changed. start is the
// beginning of the request.
func (cn *Conn) firstTranslated(version int16, start, topic []byte) int32 {
	p := &cn.peeked
	if !p.inScope {
		return noNumber
	}
	var t *lane.Table
	if version >= versionProduceID {
		t = p.tables.ByID([16]byte(topic))
	} else {
		t = p.tables.ByName(string(topic))
	}
	if p.client.CountIn(t) == 0 {
		return noNumber
	}
	r := messages.FieldReader{Src: start, Flexible: version >= versionProduceFlexible}
	if version >= versionProduceTransactions && len(r.Text()) > 0 && cn.cfg.Clients.MergesSequences(p.client, t) {
		return 0
	}
	return t.Partitions
}

// topicKey returns the name or the id by which a Produce version names a topic.
func topicKey(version int16, name string, id [16]byte) string {
	if version >= versionProduceID {
		return string(id[:])
	}
	return name
}

// noteProduced remembers the topics of a response whose request was too large to show them.
func (cn *Conn) noteProduced(c *clients.Producer, resp *kmsg.ProduceResponse) {
	now := time.Now()
	for i := range resp.Topics {
		cn.cfg.Clients.NoteProducer(c, topicKey(resp.Version, resp.Topics[i].Topic, resp.Topics[i].TopicID), now)
	}
}

// produceScan is the result of scanProduce.
type produceScan struct {
	acks     int16
	found    bool // an entry has a number that was looked for
	complete bool // all topics were seen, and no entry has such a number
}

// scanProduce reads the beginning of the body of a Produce request, without allocating. from gets each topic's name or id, and returns
// the lowest partition number to look for, or noNumber.
func scanProduce(version int16, start []byte, from func(topic []byte) int32) (s produceScan) {
	r := messages.FieldReader{Src: start, Flexible: version >= versionProduceFlexible}
	if version >= versionProduceTransactions {
		r.Text()
	}
	s.acks = r.Int16()
	r.Int32() // the timeout
	for topics := r.Count(); topics > 0 && r.Ok(); topics-- {
		var topic []byte
		if version >= versionProduceID {
			topic = r.Span(16)
		} else {
			topic = r.Text()
		}
		if !r.Ok() {
			return s
		}
		first := from(topic)
		if first == noNumber && topics == 1 {
			break
		}
		for entries := r.Count(); entries > 0 && r.Ok(); entries-- {
			if number := r.Int32(); r.Ok() && number >= first && first != noNumber {
				s.found = true
				return s
			}
			if topics == 1 && entries == 1 {
				s.complete = r.Ok()
				return s
			}
			r.Blob() // the records
			r.Tags()
		}
		r.Tags()
	}
	s.complete = r.Ok()
	return s
}
