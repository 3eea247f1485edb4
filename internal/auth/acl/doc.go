// Package acl knows what Kafka checks before it serves a request about groups, and what it answers those who lack a right. It asks
// an [Authorizer] and does nothing else by itself: no goroutine, clock, randomness or I/O.
//
// [Table] says for each API which rights it takes. [Decide] takes out of a request what its client may not have, and puts the refusals
// into the answer where Kafka has them.
package acl
