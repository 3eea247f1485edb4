// Package kafka is the daemon's own Kafka client and its cache of the cluster's metadata: brokers, their API versions, and topics.
//
// [Directory] sends the requests and caches the responses, which stay in use while Kafka is unreachable. The gateway reads it to
// dial brokers and to rewrite their addresses; the coordinator reads it through package resolver.
package kafka
