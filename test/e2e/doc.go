// Package e2e has only tests. They run the daemon and the operator's commands as processes, beside a fake Kafka. The program is built
// like the tests: under go test -race the race detector covers it.
package e2e
