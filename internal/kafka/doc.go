// Package kafka holds all that the daemon knows of the Kafka cluster: brokers, their API versions, topics and log ends.
//
// [Directory] asks Kafka with the daemon's own client and caches the answers, which stay in use while Kafka is away. The gateway
// reads it to dial brokers and to rewrite their addresses.
//
// [Resolver] stands between the directory and the coordinator. It answers each group request's one [protocol.Question], and
// reports topics that appear, grow or vanish. It takes its time from a [Clock].
package kafka
