package topologies

import "fmt"

// An event is an input record of an example. Each function here returns those of one round.
type event struct {
	input, key string
	value      []byte // JSON, or nil for a tombstone
	ahead      int    // the rounds by which its timestamp is ahead
}

func newEvent(input, key, format string, args ...any) event {
	return event{input: input, key: key, value: fmt.Appendf(nil, format, args...)}
}

// spans continues each trace for three rounds, so that some are incomplete at any time.
func spans(round int) (events []event) {
	const traces = 30
	for trace := max(round-2, 0) * traces; trace < (round+1)*traces; trace++ {
		events = append(events, newEvent("spans", fmt.Sprintf("%016x", uint64(trace+1)*0x9e3779b97f4a7c15),
			`{"tenant":"tenant-%d","id":%d,"service":"service-%d"}`, trace%3, trace*1000+round, (trace+round)%5))
	}
	return events
}

// clicks has users who stay for one to five rounds, and return after two.
func clicks(round int) (events []event) {
	for user := range 120 {
		if stay := 1 + user%5; (round+user/5)%(stay+2) < stay {
			events = append(events, newEvent("clicks", fmt.Sprint("user-", user), `{"page":"/item/%d"}`, round*7+user%7))
		}
	}
	return events
}

// rowChanges inserts orders, and moves or deletes earlier ones. Customers move too, vanish and return, which changes orders of any age.
func rowChanges(round int) (events []event) {
	const orders, customers = 40, 30
	key := func(id int) string { return fmt.Sprintf(`{"id":%d}`, id) }
	for id := range customers {
		switch turn := (id + round) % 11; {
		case round == 0, turn == 1:
			events = append(events, newEvent("customers", key(id), `{"after":{"country":"country-%d","revision":%d}}`, (id+round/2)%7, round))
		case turn == 0:
			events = append(events, event{input: "customers", key: key(id)})
		}
	}
	for id := range (round + 1) * orders {
		switch age := round - id/orders; {
		case age == 0, age == 5 && id%4 == 0:
			events = append(events, newEvent("orders", key(1000+id), `{"after":{"customer":%d,"cents":%d}}`, (id+age)%customers, 100+id))
		case age == 6 && id%10 == 0:
			events = append(events, event{input: "orders", key: key(1000 + id)})
		}
	}
	return events
}

// builds lists the libraries of each project, of which one is new.
func builds(round int) (events []event) {
	for project := range 40 {
		first := project*3 + round
		events = append(events, newEvent("builds", fmt.Sprint("project-", project), `{"libraries":["lib-%d","lib-%d","lib-%d"]}`, first, first+1, first+2))
	}
	return events
}

// payments publishes each rate ten rounds before it holds, so the latest is never the right one. A tombstone suspends a currency.
func payments(round int) (events []event) {
	const currencies, notice = 12, 10
	first := notice
	if round == 0 {
		first = 0
	}
	for ahead := first; ahead <= notice; ahead++ {
		for currency := range currencies {
			rate := newEvent("rates", fmt.Sprint("currency-", currency), `{"rate":%d}`, 100*currency+round+ahead)
			rate.ahead = ahead
			if (currency+round+ahead)%9 == 0 {
				rate.value = nil
			}
			events = append(events, rate)
		}
	}
	for account := range 40 {
		events = append(events, newEvent("payments", fmt.Sprint("account-", account), `{"currency":"currency-%d","cents":%d}`, (account+round)%currencies, 100+round))
	}
	return events
}

// deliveries repeats a third of the messages after each of several delays. The last is too long to count as a repetition.
func deliveries(round int) (events []event) {
	const messages = 30
	for turn, delay := range []int{0, 1, 5, 9, 14} {
		for id := (round - delay) * messages; id >= 0 && id < (round-delay+1)*messages; id++ {
			if delay == 0 || (id+turn)%3 == 0 {
				events = append(events, newEvent("deliveries", fmt.Sprint("message-", id), `{"merchant":"merchant-%d","cents":%d}`, id%23, 100+id))
			}
		}
	}
	return events
}
