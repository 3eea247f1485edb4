// Package scheduler is the state machine of a range member, without goroutines, clocks or I/O. It tracks the key ranges that the workers
// hold, the queued records and the processed position of each slot, and it decides which record may start and which ranges to commit
// or release. Its caller holds a lock around it, runs handlers, fetches records and talks to the coordinator.
//
// A slot is the 32-bit hash of a record's key. A lease is the fencing token under which a worker holds a range of slots. A frontier maps
// each slot to an offset.
//
// Each slot has a queue, whose records run one at a time in offset order. For each slot the scheduler knows the offset up to which
// records were enqueued (the frontier "taken"). A scan is a sequential read of a partition's log. It enqueues records only for slots
// whose taken offset it has reached, so any number of scans at different offsets can serve one partition without duplicates or gaps. A
// slot whose queue is full is shelved: the scan skips it, which costs one step of the frontier, and the catch-up scan serves it later.
package scheduler
