// Package event holds the inputs and outputs of the group state machine: events (event.go), results (result.go), notices (notice.go) and
// the [Effects] of a step. ranges.go has the additions for range groups. All are plain values.
package event
