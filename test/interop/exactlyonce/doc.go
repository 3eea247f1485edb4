// Package exactlyonce tests consume-transform-produce through three daemons on a real Apache Kafka, while clients, daemons and brokers
// are killed. Run it with make interop SUITE=exactly-once.
//
// A driver's last arguments are BOOTSTRAP INPUT OUTPUT GROUP MEMBER. The member named "static" is a static member. For each input
// record the driver writes the same key and the value #VALUE; Kafka Streams puts the key's count in front. Between TxnOffsetCommit and
// EndTxn the driver prints "staged TRANSACTIONAL-ID" and waits for a line on standard input. When its library returns an error, the
// driver prints "failed" and starts over with new clients. It runs until it is killed.
package exactlyonce
