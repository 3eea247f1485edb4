package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/group/image"
)

// NotHere is the code with which a node that does not coordinate groups answers a request of a key, so that every client
// tries again: NOT_COORDINATOR, which all of them take as a reason to look for the coordinator anew (some do so for no other
// code). ListGroups is asked of every broker, for which there is no such search: admin clients repeat it only while a
// coordinator loads.
func NotHere(key int16) image.Code {
	if key == int16(kmsg.ListGroups) {
		return image.CoordinatorLoadInProgress
	}
	return image.NotCoordinator
}

// RefuseNotHere is the whole answer of such a node. An error means that there is none: the connection has to be closed.
func RefuseNotHere(msg kmsg.Request) (kmsg.Response, error) {
	r, err := New(msg, image.Client{}, func() string { return "" })
	if err != nil {
		return nil, err
	}
	return r.Fail(NotHere(msg.Key())), nil
}
