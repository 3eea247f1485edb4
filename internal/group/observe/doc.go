// Package observe keeps the leader's knowledge of how the members of a group read, and finds those that cannot take over a lane.
//
// Nothing of it is stored. A new leader judges only the grants that it has seen, and an unknown fact is never held against a member.
//
// After a grant the leader asks all daemons how the member fetches. A group without lanes is inspected only for the commands lanes check and
// lanes enable.
package observe
