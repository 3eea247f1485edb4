//go:build !unix

package gateway

// canPeek: a connection that has ended is found out by its next use.
const canPeek = false

func peekSocket(uintptr) (open, data bool) { return true, false }

func silent(uintptr) bool { return true }
