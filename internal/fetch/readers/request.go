package readers

import "github.com/twmb/franz-go/pkg/kbin"

// The first Fetch versions that have a feature.
const (
	versionMaxBytes    = 3
	versionIsolation   = 4
	versionLogStart    = 5
	versionSessions    = 7
	versionLeaderEpoch = 9
	versionFlexible    = 12 // and last_fetched_epoch
	versionTopicID     = 13
	versionNoReplicaID = 15
)

// request walks a Fetch request in place. Decoding it would cost those that pass through several allocations each.
type request struct {
	kbin.Reader
	version   int16
	committed bool
	sessionID int32 // 0: a full request
}

// newRequest reads up to the list of topics.
func newRequest(version int16, body []byte) request {
	r := request{Src: body, version: version}
	if version < versionNoReplicaID {
		r.Int32()
	}
	r.Span(4 + 4) // max_wait_ms, min_bytes
	r.skipFrom(versionMaxBytes, 4)
	if version >= versionIsolation {
		r.committed = r.Int8() == 1
	}
	if version >= versionSessions {
		if id, epoch := r.Int32(), r.Int32(); epoch > 0 {
			r.sessionID = id
		}
	}
	return r
}

func (r *request) skipFrom(version int16, bytes int) {
	if r.version >= version {
		r.Span(bytes)
	}
}

func (r *request) length() int32 {
	if r.version >= versionFlexible {
		return r.CompactArrayLen()
	}
	return r.ArrayLen()
}

func (r *request) topic() (topic []byte, byID bool) {
	switch {
	case r.version >= versionTopicID:
		return r.Span(16), true
	case r.version >= versionFlexible:
		return r.Span(int(r.Uvarint()) - 1), false
	}
	return r.Span(int(r.Int16())), false
}

func (r *request) partition() (number int32, offset int64) {
	number = r.Int32()
	r.skipFrom(versionLeaderEpoch, 4)
	offset = r.Int64()
	r.skipFrom(versionFlexible, 4)
	r.skipFrom(versionLogStart, 8)
	r.Int32() // partition_max_bytes
	r.skipTags()
	return number, offset
}

func (r *request) skipTags() {
	if r.version < versionFlexible {
		return
	}
	for tags := r.Uvarint(); tags > 0 && r.Ok(); tags-- {
		r.Uvarint()
		r.Span(int(r.Uvarint()))
	}
}
