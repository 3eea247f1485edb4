// Package admin serves the daemon's part of Kafka's admin APIs: configs, and the creation and deletion of topics and records.
//
// Operators declare a view by creating a topic. They switch lanes, park keys and scale applications through group configs. This package
// has Kafka authorize such a request on the client's own connection, and then sends it to the leader. It forwards the rest of the request
// to Kafka, and keeps no state.
//
// It also refuses or limits requests that would do harm because of the partitions that a client is shown, such as DeleteRecords for a lane.
package admin
