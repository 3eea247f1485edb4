package coordinator

import (
	"errors"

	"github.com/coordinatord/coordinatord/raftstore"
)

// AsNotLeader turns the loop's loss of leadership into the error after which a request goes to the next leader.
func AsNotLeader(err error) error {
	if errors.Is(err, ErrNotLeading) || errors.Is(err, ErrClosed) {
		return raftstore.ErrNotLeader
	}
	return err
}
