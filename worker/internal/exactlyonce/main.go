// Command exactlyonce is the transactional worker of docs/guides/worker.md.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os/signal"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker"
)

func invoice(ctx context.Context, r *kgo.Record) error {
	var order struct{ Quantity, Cents int64 }
	if err := json.Unmarshal(r.Value, &order); err != nil {
		return worker.Permanent(err) // The dead letter is part of the transaction too.
	}
	total := fmt.Appendf(nil, `{"cents":%d}`, order.Quantity*order.Cents)
	return worker.Produce(ctx, &kgo.Record{Topic: "invoices", Key: r.Key, Value: total})
}

func main() {
	client, err := worker.New(worker.Config{
		Brokers: []string{"localhost:9192"}, Group: "billing", Topics: []string{"orders"},
		Handler: invoice, Concurrency: 8, DeadLetterTopic: "bad-orders",
		ExactlyOnce: true,
	})
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err = client.Run(ctx)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}
