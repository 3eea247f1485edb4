//go:build invariants

package build

// Invariants reports whether the machine checks its invariants after steps and records.
const Invariants = true
