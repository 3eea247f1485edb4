// Package digest hashes the outputs of a simulation, so that two builds can be shown to behave alike.
package digest
