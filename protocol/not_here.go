package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// NotHere returns the error code with which a node that is not the coordinator answers an API key, so that every client retries:
// NOT_COORDINATOR, which makes all clients rediscover the coordinator (some do so for no other code). ListGroups goes to every broker
// without a coordinator lookup, and admin clients retry it only on COORDINATOR_LOAD_IN_PROGRESS.
func NotHere(key int16) image.Code {
	if key == int16(kmsg.ListGroups) {
		return image.CoordinatorLoadInProgress
	}
	return image.NotCoordinator
}

// RefuseNotHere returns such a node's complete response. After an error there is none, and the connection must be closed.
func RefuseNotHere(msg kmsg.Request) (kmsg.Response, error) { return Refuse(msg, NotHere(msg.Key())) }

// Refuse is [RefuseNotHere] with any error code.
func Refuse(msg kmsg.Request, code image.Code) (kmsg.Response, error) {
	r, err := New(msg, image.Client{}, func() string { return "" })
	if err != nil {
		return nil, err
	}
	return r.Fail(code), nil
}
