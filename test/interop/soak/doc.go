// Package soak runs all features at once: groups of several libraries take random steps beside three brokers and three daemons, under
// random faults. docs/internals/soak.md has the workload and the rules.
package soak
