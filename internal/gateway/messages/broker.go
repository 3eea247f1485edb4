package messages

import (
	"errors"
	"time"
)

// ErrLostLogin closes a client's connection when its broker connection is lost: only the client can log in again.
var ErrLostLogin = errors.New("the broker closed the connection on which the client had logged in")

// ErrAcksZeroRejected ends the connection of an acks=0 producer, which has no other way to learn that records may be lost.
var ErrAcksZeroRejected = errors.New("the broker closed the connection after a Produce with acks=0")

// Timeouts for the broker's part in a request that the daemon serves even while Kafka is down.
const (
	BrokerReadTimeout  = 4 * time.Second  // below the request timeouts of clients, which still get the daemon's part of the response
	BrokerWriteTimeout = 15 * time.Second // above Kafka's own timeouts for writes of a coordinator
)
