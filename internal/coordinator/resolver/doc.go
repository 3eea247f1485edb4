// Package resolver looks up the topics and log end offsets that group requests refer to, and keeps the topics of the replicated image
// in step with Kafka's.
//
// A [Resolver] stands between the metadata cache of package kafka and the coordinator. For each [protocol.Question] it decides
// whether the cache is recent enough, how long the request may wait for Kafka, and which data to use while Kafka is unreachable. It
// reports topics that are created, grown or deleted. All its time comes from a [Clock].
package resolver
