//go:build !unix

package connlimit

// OpenFiles returns the limit of this process.
func OpenFiles() int { return Unlimited }
