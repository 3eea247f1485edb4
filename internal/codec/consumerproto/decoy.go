package consumerproto

import (
	"encoding/binary"
	"math"
	"slices"
)

const (
	// DecoyPrefix and a group's name make a topic for which the gateway itself answers Metadata. Kafka allows no such topic, so it creates
	// none if a request gets through.
	DecoyPrefix = "(member of) "
	// maxDecoyGroup keeps the name within a string of the protocol.
	maxDecoyGroup = 1 << 14
)

// WithDecoy returns a copy of a subscription that also names the decoy of a group; nil if it cannot be read, or the name is too long.
func WithDecoy(subscription []byte, group string) []byte {
	r := reader{b: subscription}
	version := r.int16()
	topics := r.topics(math.MaxInt32)
	if r.failed || len(group) > maxDecoyGroup {
		return nil
	}
	b := EncodeSubscription(append(topics, DecoyPrefix+group))
	binary.BigEndian.PutUint16(b, uint16(version))
	return slices.Concat(b[:len(b)-4], r.b)
}
