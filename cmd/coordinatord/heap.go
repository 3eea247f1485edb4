package main

import (
	"os"

	"github.com/spf13/pflag"

	"github.com/coordinatord/coordinatord/internal/daemon"
	"github.com/coordinatord/coordinatord/internal/memory"
)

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

// fitContainer adapts the defaults to a container's memory limit in bytes; 0: none.
func fitContainer(cfg *daemon.Config, flags *pflag.FlagSet, limit int64) {
	cfg.MemoryLimit = limit
	if limit > 0 && !flags.Changed("view-cache-bytes") {
		cfg.ViewCacheBytes = min(cfg.ViewCacheBytes, memory.CacheWithin(limit))
	}
}
