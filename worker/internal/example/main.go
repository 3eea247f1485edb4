// Example is the program of docs/guides/worker.md.
package main

import (
	"context"
	"log"
	"os/signal"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker"
)

func main() {
	client, err := worker.New(worker.Config{
		Brokers: []string{"localhost:9192"}, Group: "orders", Topics: []string{"orders"},
		Workers: worker.Workers("", 4), // the workers that this process adds to the group
		Handler: func(_ context.Context, r *kgo.Record) error {
			log.Printf("%s-%d@%d %s=%s", r.Topic, r.Partition, r.Offset, r.Key, r.Value)
			return nil // Done. After an error the record is retried; only its key waits.
		},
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
