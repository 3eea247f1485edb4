package readers

import (
	"slices"
	"time"
)

// releaseMemory is how long the fetches of a number's former holder are not taken for those of a member of another group. It delays the
// verdict on that member if the former holder has not fetched.
const releaseMemory = 15 * time.Second

// releases are the holdings that have lately ended.
type releases map[holderKey][]release

type release struct {
	group string
	at    time.Time // when it was noticed
}

func (g *group) holdings() map[*holding]holderKey {
	all := make(map[*holding]holderKey)
	for _, m := range g.members {
		for topic, mt := range m.topics {
			for a, h := range mt.holdings {
				all[h] = holderKey{m.client, topic, a.Number}
			}
		}
	}
	return all
}

// note takes the holdings of a group before and after a change.
func (rs releases) note(r release, before, after map[*holding]holderKey) {
	for h, key := range before {
		if _, kept := after[h]; !kept {
			rs[key] = append(rs[key], r)
		}
	}
}

// since counts the members of other groups that have given up the number of a grant after it was made.
func (rs releases) since(g *Grant) (n int) {
	for _, r := range rs[holderKey{g.Client, g.Topic, g.Number}] {
		if r.group != g.Group && !r.at.Before(g.At) {
			n++
		}
	}
	return n
}

func (rs releases) expire(now time.Time) {
	for key, list := range rs {
		rs[key] = slices.DeleteFunc(list, func(r release) bool { return now.Sub(r.at) > releaseMemory })
		if len(rs[key]) == 0 {
			delete(rs, key)
		}
	}
}
