//go:build !invariants

package build

// Invariants tells whether the machine checks its invariants after steps and records.
const Invariants = false
