// Package messages has what the gateway's features share for reading Kafka's requests and responses, and the errors and timeouts of
// requests on a client's broker connection. It has no state.
package messages
