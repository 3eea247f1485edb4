// Command member is the worker process of TestOldAndNewReleases, which builds it against this tree and against the last release.
//
//	member BOOTSTRAP GROUP-AND-TOPIC WORKER-ID SESSION-TIMEOUT
//
// It prints a line for each record: the worker-id, the key and partition@offset.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker"
)

func main() {
	bootstrap, name, id := os.Args[1], os.Args[2], os.Args[3]
	session, err := time.ParseDuration(os.Args[4])
	if err != nil {
		log.Fatal(err)
	}
	client, err := worker.New(worker.Config{
		Brokers: []string{bootstrap}, Group: name, Topics: []string{name}, Workers: []worker.Worker{{ID: id}}, Concurrency: 4,
		SessionTimeout: session, HeartbeatInterval: 100 * time.Millisecond, CommitInterval: 100 * time.Millisecond,
		Handler: func(_ context.Context, r *kgo.Record) error {
			_, err := fmt.Printf("%s %s %d@%d\n", id, r.Key, r.Partition, r.Offset)
			return err
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	err = client.Run(ctx)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}
