// Package twin has only tests. They apply one seeded sequence of operations to a topic with a view and to its twin: a real topic of the
// view's size, written by the view's rule. Readers of the view must get the records, the errors and the ends that the twin gives.
// Readers of the topic's lanes, and workers, are compared with the ledger that the twin confirms.
//
// The generator, the readers and the oracle are the same in two forms. TestModel runs the daemon's cache and fetch logic over a model of
// Kafka's log, in virtual time. TestKafka runs three daemons beside three brokers, and knows them only by the wire protocol.
package twin
