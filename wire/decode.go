package wire

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	errNoResponse   = errors.New("the request has no response")
	errFieldTooLong = errors.New("a field is longer than Kafka's protocol allows")
	errTruncated    = errors.New("the body is truncated or has a wrong length field")
)

// unsafeReader is the form of decoding in which strings alias the bytes they were read from.
type unsafeReader interface {
	UnsafeReadFrom(src []byte) error
}

// Decode reads the body of a request of a key and version of the tables; the result aliases body. The range of versions
// is checked first: kmsg would read a newer one with the newest layout that it knows.
func Decode(key, version int16, body []byte) (kmsg.Request, error) {
	return decode(key, version, body, false)
}

// DecodeFine is [Decode], but returns a range member's commit in its compact form, a [*FineCommit], where it can.
func DecodeFine(key, version int16, body []byte) (kmsg.Request, error) {
	return decode(key, version, body, true)
}

func decode(key, version int16, body []byte, fine bool) (kmsg.Request, error) {
	r, own := OwnVersions(key)
	served := !own || r.Min <= version && version <= r.Max
	if key == keyOffsetCommit && version >= commitFlexible && served {
		msg, err := decodeCommit(version, body, fine)
		return msg, decodeError(key, version, body, err)
	}
	msg := kmsg.RequestForKey(key)
	if msg == nil || version < 0 || version > msg.MaxVersion() {
		return nil, fmt.Errorf("api key %d is not known in version %d", key, version)
	}
	if !served {
		return nil, fmt.Errorf("api key %d is not served in version %d", key, version)
	}
	msg.SetVersion(version)
	var err error
	if u, ok := msg.(unsafeReader); ok {
		err = u.UnsafeReadFrom(body)
	} else {
		err = msg.ReadFrom(body)
	}
	if err == nil {
		err = checkNulls(msg, body)
	}
	// Kafka refuses a string of more than 32,767 bytes. It cannot be sent on, and once stored it would spoil each response that names it.
	if err == nil && hasOverlongString(msg, len(body)) {
		err = errFieldTooLong
	}
	if err != nil {
		return nil, decodeError(key, version, body, err)
	}
	return msg, nil
}

// decodeError names the request in err, which may be nil.
func decodeError(key, version int16, body []byte, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, kbin.ErrNotEnoughData) {
		err = errTruncated
	}
	return fmt.Errorf("%s request, version %d, of %d bytes: %w", kmsg.NameForKey(key), version, len(body), err)
}
