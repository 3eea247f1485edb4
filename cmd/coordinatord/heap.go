package main

import "os"

// heapFloorBytes is the size of a ballast that the garbage collector counts as live memory.
const heapFloorBytes = 32 << 20

// heapFloor is never touched, so it takes no physical memory.
var heapFloor []byte

// keepHeap delays garbage collection until the heap has 64 MiB. The collector runs when the heap has doubled, and most coordinators
// have a few MiB of state: under load it would run dozens of times a second and cost a fifth of the commit rate. GOGC and GOMEMLIMIT
// take precedence.
func keepHeap() {
	for _, name := range []string{"GOGC", "GOMEMLIMIT"} {
		if os.Getenv(name) != "" {
			return
		}
	}
	heapFloor = make([]byte, heapFloorBytes)
}
