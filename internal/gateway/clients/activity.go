package clients

import (
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
)

const (
	// recentMemory is how long a sign lasts; producedMemory is the same for the rare ones, Produced and AutoCreates.
	recentMemory   = 5 * time.Minute
	producedMemory = 25 * time.Hour
	// ProducerRenewal is how often a connection renews its signs, which spares the other requests the shared lock.
	ProducerRenewal = 10 * time.Second
	// reconnectGrace is how long a producer without a connection may still have records in its queues.
	reconnectGrace = 5 * time.Second
	// maxActivityKeys take about 10 MiB. A sign has two keys: with the host, and for any host.
	maxActivityKeys = 1 << 17
)

// anyTopic is the topic of the signs that describe a client as a whole.
const anyTopic = ""

// The signs that stay within a daemon.
const (
	producedUnknown lane.Signs = 1 << (15 - iota) // as Produced, by a client whose library is not distinct
	disconnected                                  // a producer's connection has closed
)

// refreshSign returns the sign of a member that refreshes its Metadata in a known way. These signs stay within a daemon too.
func refreshSign(r lane.Refresh) lane.Signs { return disconnected >> r }

// activity remembers the signs of clients. Any goroutine may use it.
type activity struct {
	recent, lasting *recentSet

	mu        sync.Mutex
	producing map[lane.Client]int // open connections that have carried a Produce request, with the host and for any host
}

func newActivity() *activity {
	return &activity{
		recent: newRecentSet(recentMemory+ProducerRenewal, 2*maxActivityKeys), lasting: newRecentSet(producedMemory, maxActivityKeys),
		producing: map[lane.Client]int{},
	}
}

func (a *activity) place(sign lane.Signs, c lane.Client, topic string) (set *recentSet, key uint64) {
	set = a.recent
	if sign == lane.Produced || sign == lane.AutoCreates {
		set = a.lasting
	}
	return set, set.key(topic, c.ID, c.Host) + uint64(sign)
}

// note remembers one sign. topic is a name, an id or anyTopic.
func (a *activity) note(sign lane.Signs, c lane.Client, topic string, now time.Time) {
	for _, as := range [...]lane.Client{c, {ID: c.ID}} {
		set, key := a.place(sign, as, topic)
		set.add(key, now)
	}
}

// age returns how long ago a sign was last noted for any of some topics.
func (a *activity) age(sign lane.Signs, c lane.Client, topics ...string) (age time.Duration, ok bool) {
	for _, topic := range topics {
		set, key := a.place(sign, c, topic)
		if since, has := set.age(key, time.Now()); has && (!ok || since < age) {
			age, ok = since, true
		}
	}
	return age, ok
}

// CountProducer is called with 1 and -1 as a connection begins and ends to be that of a producer, which may be nil.
func (reg *Registry) CountProducer(c *Producer, delta int) {
	a := reg.activity
	if c == nil {
		return
	}
	if delta < 0 {
		a.note(disconnected, c.Client, anyTopic, time.Now())
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, as := range [...]lane.Client{c.Client, {ID: c.ID}} {
		a.producing[as] += delta
		if a.producing[as] == 0 {
			delete(a.producing, as)
		}
	}
}

// stillProduces reports whether a sign of a producer is recent, and the producer has not gone.
func (a *activity) stillProduces(sign lane.Signs, c lane.Client, topic string, id [16]byte) bool {
	if age, ok := a.age(sign, c, topic, string(id[:])); !ok || age >= recentMemory+ProducerRenewal {
		return false
	}
	a.mu.Lock()
	connected := a.producing[c] > 0
	a.mu.Unlock()
	age, closed := a.age(disconnected, c, anyTopic)
	return connected || closed && age < reconnectGrace
}

// Produces reports whether a client has sent a Produce request for a topic to this server within the last five minutes, and is still
// connected or was a few seconds ago. An empty host stands for any.
func (reg *Registry) Produces(c lane.Client, topic string, id [16]byte) bool {
	return reg.activity.stillProduces(lane.Produced, c, topic, id)
}

// ProducesInScope is [Registry.Produces] for the producers that would notice a change of the client's count. narrow says that the client will
// be [lane.Narrow] if it is not in the scope yet.
func (reg *Registry) ProducesInScope(c lane.Client, topic string, id [16]byte, narrow bool) bool {
	if reach, ok := reg.catalog.LaneTables().ByID(id).ReachOf(c); ok {
		narrow = reach != 0
	}
	if !narrow {
		return reg.Produces(c, topic, id)
	}
	return reg.activity.stillProduces(producedUnknown, c, topic, id) || reg.activity.stillProduces(lane.ProducedToLane, c, topic, id)
}

// Activity returns this server's observations of a client. An empty host stands for any.
func (reg *Registry) Activity(c lane.Client, topic string, id [16]byte) (a lane.Activity) {
	for sign := lane.Produced; sign <= lane.AsksAfterJoin; sign <<= 1 {
		if age, ok := reg.activity.age(sign, c, topic, string(id[:]), anyTopic); ok {
			a.Add(lane.Activity{Signs: sign, HiddenAgo: age})
		}
	}
	return a
}
