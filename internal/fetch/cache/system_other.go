//go:build !unix

package cache

import "os"

func mapMemory(size int) []byte { return make([]byte, size) }

func unmapMemory([]byte) {}

func discardPages([]byte) {}

func openExclusive(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
}
