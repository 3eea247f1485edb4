package protocol

import (
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// readConsumer parses a consumer's subscription from its JoinGroup metadata: that of the protocol keyrange for a range member, and
// otherwise that of the first protocol. The result shares no memory with the request.
func readConsumer(ev *event.Join) {
	if ev.ProtocolType != consumerproto.Type || len(ev.Protocols) == 0 {
		return
	}
	at, ranged := 0, false
	cooperative, others := true, 0
	for i, p := range ev.Protocols {
		if p.Name == krframe.ProtocolName {
			if !ranged {
				at, ranged = i, true
			}
			continue
		}
		others++
		cooperative = cooperative && consumerproto.IsCooperative(p.Name)
	}
	sub, userData, err := readSubscription(ev.Protocols[at].Metadata)
	if err != nil {
		if ranged {
			ev.RangeBad = err.Error()
		}
		return
	}
	sub.Cooperative = cooperative && others > 0
	ev.Subscription = sub
	if !ranged {
		return
	}
	f, err := krframe.ParseSubscription(userData)
	if err != nil {
		ev.RangeBad = err.Error()
		return
	}
	ev.Range = rangeSubscription(f)
}

// readSubscription reads a consumer's metadata. The user data shares memory with b; the subscription does not.
func readSubscription(b []byte) (sub *event.Subscription, userData []byte, err error) {
	s, err := consumerproto.ReadSubscription(b, maxPartitions)
	if err != nil {
		return nil, nil, err
	}
	return &event.Subscription{Topics: s.Topics, Owned: s.Owned}, s.UserData, nil
}

func rangeSubscription(f *krframe.Subscription) *event.RangeSubscription {
	out := &event.RangeSubscription{
		Applied: keyrange.Lease(f.Applied),
		Reset:   f.Reset,
		Workers: f.Workers,
	}
	if f.Reset == keyrange.ResetDuration {
		out.ResetAge = durationOf(f.ResetMillis)
	}
	for _, t := range f.Held {
		for _, p := range t.Partitions {
			for _, r := range p.Ranges {
				out.Held = append(out.Held, event.HeldRange{Topic: t.Topic, Partition: p.Partition, Range: r.Range, Lease: r.Lease})
			}
		}
	}
	return out
}
