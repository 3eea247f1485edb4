// Package wire knows Kafka's frames: sizes, request and response headers of every version, the table of versions that we
// answer ourselves, and the loop of one client connection with its bounded FIFO of pending responses.
//
// A request is answered locally ([Local]) or forwarded to the broker behind the connection ([Upstream]); either way, responses are
// written in request order. The package knows nothing about groups.
package wire
