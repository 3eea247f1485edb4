// Package load makes measured load on a Kafka listener over raw connections: frames are encoded once and patched, answers
// are checked, and latency is taken for each request; and groups that go on committing whatever happens to their coordinator. The
// benchmarks and the tests that kill daemons use it.
package load
