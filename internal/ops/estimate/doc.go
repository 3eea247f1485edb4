// Package estimate predicts what lanes, a view or workers would gain on a topic. [Read] takes a bounded [Sample] of its newest records
// from Kafka, and [Sample.Report] divides them among consumers with the daemon's own hashes and assignors.
//
// Every record is taken to cost the same, so a speed-up is the number of all records divided by that of the busiest consumer.
package estimate
