//go:build !race

package build

// Race reports whether the race detector is on, which distorts measurements of memory.
const Race = false
