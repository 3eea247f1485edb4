// Package views tests, with unmodified clients and a real Apache Kafka of one broker, that a view behaves as a topic does when its log is
// truncated or trimmed, when daemons restart, and at the limits of a fetch. The tests of racks and of connections start brokers of
// their own. `make interop SUITE=views` runs it; -daemon names another binary than one built from the source.
package views
