// Package transit is a gateway's part in the hand-over of a group between Kafka and the daemon. It notes the members that pass through,
// makes them revoke their partitions while the old home still takes their commits, and keeps them waiting until the route changes.
//
// The old home sees no rebalance, so a hand-over can be abandoned at any time: the members then get their assignments back.
//
// # How members revoke
//
//   - An eager member gets REBALANCE_IN_PROGRESS. It then waits in a delayed JoinGroup, while the gateway sends its heartbeats.
//   - A cooperative member also gets an empty assignment in its old generation, and then waits in the same way.
//   - A member of the consumer protocol gets an empty assignment, and then sends a heartbeat each second.
//
// At the new home a member gets UNKNOWN_MEMBER_ID, and joins as a new one.
//
// If a takeover is abandoned, the gateway repeats Kafka's last JoinGroup response to a classic member, and Kafka repeats the assignment.
// If a return is called off for slow members, the gateway answers the join as that of a follower, and the daemon repeats the assignment.
// Otherwise the delayed join goes to the old home. For the consumer protocol, the gateway requests the member's assignment again.
package transit
