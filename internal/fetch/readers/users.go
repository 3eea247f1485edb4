package readers

import (
	"hash/maphash"
	"sync"
	"time"
)

// Unlike Fetch, the requests for committed offsets name a group. They show the readers that the [Tracker] does not know.

const (
	// maxUsed bounds each of the two generations of notes, and maxUsers the groups of one note.
	maxUsed  = 32 << 10
	maxUsers = 4
)

// Use is a request of a client for a group's committed offset.
type Use struct {
	Client  Client
	Group   uint64   // a [GroupKey]
	OnKafka bool     // the group's home
	Topic   string   // empty if the request has the ID
	ID      [16]byte // zero if it has the name
	Number  int32
}

// User is the last [Use] by another group than that of a [TraceQuery]. Daemons exchange it as JSON.
type User struct {
	Age     time.Duration `json:"age"`
	OnKafka bool          `json:"on_kafka,omitempty"`
}

type user struct {
	group   uint64
	at      time.Time
	onKafka bool
}

type users struct {
	mu         sync.Mutex
	young, old map[uint64][maxUsers]user // by usedKey; the latest first
}

// GroupKey is the hash of a group's name. Daemons exchange it.
func GroupKey(name string) uint64 { return uint64(ClientOf(name, "")) }

var seed = maphash.MakeSeed()

func usedKey(client Client, topic string, id [16]byte, number int32) uint64 {
	return maphash.Comparable(seed, Use{Client: client, Topic: topic, ID: id, Number: number})
}

func (us *users) of(key uint64) [maxUsers]user {
	if list, ok := us.young[key]; ok {
		return list
	}
	return us.old[key]
}

// NoteUse notes that a client probably reads a partition or lane for a group. It keeps no string.
func (r *Registry) NoteUse(u Use, now time.Time) {
	us, key, group := &r.users, usedKey(u.Client, u.Topic, u.ID, u.Number), u.Group
	us.mu.Lock()
	defer us.mu.Unlock()
	list, n := [maxUsers]user{{group, now, u.OnKafka}}, 1
	for _, other := range us.of(key) {
		if other.group != group && n < maxUsers {
			list[n] = other
			n++
		}
	}
	if us.young == nil || len(us.young) == maxUsed {
		us.old, us.young = us.young, make(map[uint64][maxUsers]user)
	}
	us.young[key] = list
}

func (us *users) beside(q *TraceQuery, now time.Time) (others []User) {
	us.mu.Lock()
	defer us.mu.Unlock()
	for _, key := range []uint64{usedKey(q.Client, q.Topic, [16]byte{}, q.Number), usedKey(q.Client, "", q.ID, q.Number)} {
		for _, u := range us.of(key) {
			if age := now.Sub(u.at); u.group != q.Group && age-rivalMemory < q.Within {
				others = append(others, User{age, u.onKafka})
			}
		}
	}
	return others
}

// LastUser returns the [GroupKey] of the group for which a client has last used the offset of a partition at this daemon. c may be nil.
func (c *Conn) LastUser(client Client, topic string, id [16]byte, number int32) (group uint64, ok bool) {
	if c == nil {
		return 0, false
	}
	us := &c.registry.users
	us.mu.Lock()
	defer us.mu.Unlock()
	last := us.of(usedKey(client, topic, [16]byte{}, number))[0]
	if byID := us.of(usedKey(client, "", id, number))[0]; byID.at.After(last.at) {
		last = byID
	}
	return last.group, !last.at.IsZero()
}
