// Package lab is the harness of all tests and benchmarks that run daemons as processes. A test has four steps:
//
//   - Start: [Start] or [StartForTest] builds the daemon and runs a [Cluster] beside a real Kafka or a stand-in.
//   - Load: clients commit. [Steady] and [Burst] are here; any other set of clients implements [Load].
//   - Hurt: a [Trial] injects a [Fault] and repairs it. [Faults] is the catalogue, and each fault works with each load.
//   - Judge: the load checks what it saw when it is stopped.
//
// The daemon's binary must not import this package.
package lab
