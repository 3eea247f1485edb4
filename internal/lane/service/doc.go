// Package service runs one daemon's part in lanes and parked keys. The state machine in internal/group/ranges decides; this package finds the
// facts that it asks for, and brings it the operators' commands.
//
//   - A survey asks all daemons about one topic: whether they have applied its lane table, and how its clients behave. A lane is granted
//     once every reachable daemon has the table.
//   - An inspection finds out how the members of a group fetch after a grant. Fetch names no group, so requests are matched by client id,
//     host and partition number. Any doubt means that there is no finding.
//   - Once a second the cursor loop finds the next record of each lane. That drives merges, the balance by work, and the advance of quiet
//     lanes.
//   - The lane switch and the changes of parked keys arrive as group configs. The gateway has Kafka authorize them, and this package sends
//     them to the leader.
//   - The leader copies a record that has failed all its retries to the group's dead-letter topic, and then has it skipped.
//   - A daemon whose lane tables may be stale serves no partition number that could have become a lane meanwhile.
package service
