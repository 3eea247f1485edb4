// Package fakekafka is the in-process Kafka of the commands dev and demo and of tests. It is franz-go's kfake with the additions that
// the daemon and its clients need: durable topic creation and group deletion, transaction markers and transaction outcomes.
package fakekafka
