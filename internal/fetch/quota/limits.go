package quota

import "github.com/twmb/franz-go/pkg/kmsg"

// match is how one half of a quota entity selects clients.
type match uint8

const (
	absent match = iota
	byDefault
	byName
)

// level is a kind of quota entity.
type level struct{ user, clientID match }

// precedence lists Kafka's levels, the most specific first.
var precedence = [...]level{
	{byName, byName},
	{byName, byDefault},
	{byName, absent},
	{byDefault, byName},
	{byDefault, byDefault},
	{byDefault, absent},
	{absent, byName},
	{absent, byDefault},
}

// entity is the subject of a quota. A name is empty unless it is matched byName.
type entity struct {
	level        level
	user, client string
}

// limits holds the consumer_byte_rate of each entity that has one.
type limits map[entity]float64

func limitsOf(resp *kmsg.DescribeClientQuotasResponse) limits {
	l := limits{}
	for i := range resp.Entries {
		e, ok := entityOf(resp.Entries[i].Entity)
		for _, v := range resp.Entries[i].Values {
			if ok && v.Key == "consumer_byte_rate" && v.Value > 0 {
				l[e] = v.Value
			}
		}
	}
	return l
}

func entityOf(components []kmsg.DescribeClientQuotasResponseEntryEntity) (e entity, ok bool) {
	for _, c := range components {
		m, name := byDefault, ""
		if c.Name != nil {
			m, name = byName, *c.Name
		}
		switch c.Type {
		case "user":
			e.level.user, e.user = m, name
		case "client-id":
			e.level.clientID, e.client = m, name
		default:
			return e, false
		}
	}
	return e, true
}

// lookup returns a client's rate, 0 if it has none, and the clients with which it shares it: c without the names that the quota's
// entity lacks. Under a default each name has a quota of its own.
func (l limits) lookup(c Client) (rate float64, group Client) {
	for _, lv := range precedence {
		e := entity{level: lv}
		if lv.user == byName {
			e.user = c.User
		}
		if lv.clientID == byName {
			e.client = c.ID
		}
		if rate = l[e]; rate == 0 || lv.clientID != absent && c.ID == "" { // Kafka applies no client-id quota to the empty id
			continue
		}
		switch {
		case lv.user == absent:
			c.User = ""
		case lv.clientID == absent && c.User != "": // unknown users are told apart by their client ids
			c.ID = ""
		}
		return rate, c
	}
	return 0, Client{}
}
