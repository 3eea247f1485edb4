// Package tenants tests that a client which leaks connections locks out no other, beside a real broker with a limit for each address.
// It needs Linux, where all of 127.0.0.0/8 is local.
package tenants
