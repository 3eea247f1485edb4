package streams

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Orders are what applications work on: whose each one is, in the order in which they are written.
type Orders []string

// Customers returns names that hash evenly over the partitions, taking the partitions in turn.
func Customers(partitions, each int) []string {
	names, have := make([]string, partitions*each), make([]int, partitions)
	for n, left := 0, len(names); left > 0; n++ {
		name := fmt.Sprintf("customer-%d", n)
		if p := partitionOf(name, partitions); have[p] < each {
			names[have[p]*partitions+p] = name
			have[p]++
			left--
		}
	}
	return names
}

// Rounds returns orders of all customers in turn, so many of each.
func Rounds(customers []string, each int) (o Orders) {
	for range each {
		o = append(o, customers...)
	}
	return o
}

var partitioner = kgo.StickyKeyPartitioner(nil).ForTopic("")

// partitionOf returns where producers put a key by default.
func partitionOf(key string, partitions int) int {
	return partitioner.Partition(&kgo.Record{Key: []byte(key)}, partitions)
}

// Produce writes orders, from one up to another, to a topic.
func (o Orders) Produce(ctx context.Context, brokers, topic string, from, to int) error {
	records := make([]*kgo.Record, 0, to-from)
	for n := from; n < to; n++ {
		records = append(records, &kgo.Record{Key: []byte(o[n]), Value: fmt.Appendf(nil, "order %d", n)})
	}
	return produce(ctx, brokers, topic, records)
}

func produce(ctx context.Context, brokers, topic string, records []*kgo.Record) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers), kgo.DefaultProduceTopic(topic))
	if err != nil {
		return err
	}
	defer client.Close()
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return fmt.Errorf("write to %s: %w", topic, err)
	}
	return nil
}
