package member

import (
	"bytes"
	"os"
	"time"
)

// The variables that make a driver fail; see README.md.
const (
	FaultVariable  = "INTEROP_FAULT"
	OutageVariable = "INTEROP_OUTAGE"
)

// BadPrefix begins the value of a record that fails.
const BadPrefix = "bad"

// A Fault is the way in which a driver fails on a record.
type Fault string

// The faults.
const (
	Crash       Fault = "crash"       // it exits without leaving the group
	Leave       Fault = "leave"       // it leaves the group at once, without a commit, and exits
	Hang        Fault = "hang"        // its handler never returns
	Retry       Fault = "retry"       // it tries the record again and again
	Deserialize Fault = "deserialize" // its deserializer throws, and it polls again
)

const backoff = 500 * time.Millisecond

// OwnFault is the fault of this process; empty for a healthy one.
var OwnFault = Fault(os.Getenv(FaultVariable))

// Fails reports whether the handler fails on a record, and prints that. With [Crash] and [Hang] it then does not return, and with [Retry]
// after a pause.
func Fails(topic string, partition int32, offset int64, value []byte) bool {
	if OwnFault == "" {
		return false
	}
	if _, err := os.Stat(os.Getenv(OutageVariable)); err != nil && !bytes.HasPrefix(value, []byte(BadPrefix)) {
		return false
	}
	emit(Line{Event: "failed", Topic: topic, Partition: partition, Offset: offset})
	switch OwnFault {
	case Crash:
		os.Exit(1)
	case Hang:
		select {}
	case Retry, Deserialize:
		time.Sleep(backoff)
	case Leave:
	}
	return true
}
