//go:build !unix

package cache

func mapMemory(size int) []byte { return make([]byte, size) }

func unmapMemory([]byte) {}
