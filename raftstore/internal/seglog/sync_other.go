//go:build !linux

package seglog

import "os"

// Sync makes a file's data, or a directory's names, durable.
func Sync(f *os.File) error { return f.Sync() }
