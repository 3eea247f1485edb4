//go:build unix

package connlimit

import "syscall"

// OpenFiles returns the limit of this process, which the Go runtime has raised to the hard limit.
func OpenFiles() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return Unlimited
	}
	return int(min(limit.Cur, Unlimited))
}
