package retry

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane/probe"
)

// An application may pause the lane of a bad record, and librdkafka keeps that lane paused when it gets it again. Such an attempt shows
// nothing, and costs two rebalances. So the key then waits, longer each time, and goes to another member if there is one.

const longestBalk = time.Hour

// balk has the attempts of a key whose record did not reach a consumer.
type balk struct {
	key     Key
	times   int // since its record last reached one
	until   time.Duration
	members []string
}

// balkOf returns a zero value if the key has none.
func (r *Retrier) balkOf(k *Key) *balk {
	if i := slices.IndexFunc(r.balks, func(b balk) bool { return b.key.is(k) }); i >= 0 {
		return &r.balks[i]
	}
	return new(balk)
}

// Balked reports whether the last attempt of some key did not reach its consumer.
func (r *Retrier) Balked() bool {
	return slices.ContainsFunc(r.balks, func(b balk) bool { return b.times > 0 })
}

// balk ends an attempt whose lane, at, was not fetched.
func (r *Retrier) balk(f *Facts, at *probe.Position, why string) *Change {
	if r.balkOf(&r.key).until == 0 {
		r.balks = append(r.balks, balk{key: r.key})
	}
	const doublings = 6 // from leastPatience to longestBalk
	b := r.balkOf(&r.key)
	b.until = f.Now + min(leastPatience<<min(b.times, doublings), longestBalk)
	b.times++
	b.members = append(slices.DeleteFunc(b.members, func(id string) bool { return id == at.Owner || f.member(id) == nil }), at.Owner)
	return r.interrupt(f, why)
}

// avoidBalkers returns the parts of the members that have not balked at the key, or all if there are none. It also chooses the taker.
func (r *Retrier) avoidBalkers(parts []probe.Position) []probe.Position {
	balkers := r.balkOf(&r.key).members
	others := slices.DeleteFunc(slices.Clone(parts), func(at probe.Position) bool { return slices.Contains(balkers, at.Owner) })
	if len(others) == 0 || len(others) == len(parts) {
		return parts
	}
	r.taker = others[0].Owner
	return others
}
