//go:build faults && clocks

package raftstore

import (
	"sync/atomic"
	"time"
	_ "unsafe" // for go:linkname
)

// clockAhead is by how many seconds the wall clock of this process is ahead. Package time has it in daemons that internal/test/lab
// builds.
//
//go:linkname clockAhead time.ahead
var clockAhead atomic.Int64

func setClock(ahead time.Duration) error {
	if s := int64(ahead / time.Second); clockAhead.Swap(s) != s {
		time.Sleep(time.Second) // long enough for whoever watches the append
	}
	return nil
}
