// Package acl applies Kafka's ACL checks to group requests, and builds the error responses that Kafka would send. Verdicts come from
// an [Authorizer]; the package itself has no goroutine, clock, randomness or I/O.
//
// [Table] lists the permissions that each API needs. [Decide] removes the unauthorized parts of a request, and puts their errors into
// the response at the positions where Kafka has them.
package acl
