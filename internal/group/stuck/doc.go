// Package stuck parks, retries and skips the keys of a group of any kind. A parked key is a slot that the target assignment gives to nobody,
// so its offset stands still and its records wait in the log (ADR 39).
//
// request.go checks and proposes an operator's requests. parks.go makes the changes that follow from joined topics and from retention.
// probe.go drives the search for a bad record: a commit that stalls begins a probe, which converts the group, overrides the division of its
// lanes, and releases records on trial through holds. A probe's timeout starts when the consumer has fetched the record. A probe outlives an
// empty group, but not an election, and its holds expire within a minute.
// retry.go drives the policy for parked keys, which package retry decides.
//
// Package lanes cuts the lanes of parked slots and of probes.
package stuck
