// Package consumerproto reads and writes the bytes that consumers embed in JoinGroup and SyncGroup: Kafka's
// ConsumerProtocolSubscription and ConsumerProtocolAssignment. The bytes are a client's: no length in them is trusted.
package consumerproto
