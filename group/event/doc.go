// Package event holds what goes into the group machine and what comes out: events (event.go), results (result.go), notices
// (notice.go) and the [Effects] of a step. What range groups add to them is in ranges.go. All are plain values.
package event
