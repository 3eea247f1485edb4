package main

import "os"

// heapFloorBytes is the least that the garbage collector takes for live memory.
const heapFloorBytes = 32 << 20

// heapFloor is never touched, so the system gives no memory for it.
var heapFloor []byte

// keepHeap makes the collector run when there are 64 MiB of heap at the earliest. It runs when the heap has doubled, and the
// state of most coordinators is a few MiB: under load it would run dozens of times in a second and cost a fifth of the commits.
// The collector's own environment variables take precedence.
func keepHeap() {
	for _, name := range []string{"GOGC", "GOMEMLIMIT"} {
		if os.Getenv(name) != "" {
			return
		}
	}
	heapFloor = make([]byte, heapFloorBytes)
}
