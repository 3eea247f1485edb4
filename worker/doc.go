// Package worker consumes Kafka topics through coordinatord as a range member: several workers, in one process or in many,
// share a partition by the hash of the records' keys. The records of one key are handled in order, across workers and
// across moves; different keys are handled in parallel; a slow key holds back nothing but itself. Adding a process is all
// that it takes to scale.
//
//	c, err := worker.New(worker.Config{
//		Brokers: []string{"localhost:9192"}, Group: "orders", Topics: []string{"orders"},
//		Workers: worker.Workers("w", 8),
//		Handler: func(ctx context.Context, r *kgo.Record) error { return handle(ctx, r) },
//	})
//	...
//	err = c.Run(ctx) // until ctx ends: then what runs is finished, committed and given back
//
// A record is committed after its handler has returned nil. One that fails, or panics, is tried again with a growing pause
// until it succeeds; only its key waits meanwhile. An error wrapped by [Permanent] ends that: the record goes to the
// dead-letter topic, or is skipped if there is none. Each record is handled at least once. It is handled again only after a
// crash, or when a range was taken away by force; [Info].Lease then is the fencing token to tell a newer owner from an older one.
//
// With [Config].ExactlyOnce a handler may call [Produce]: its output and the progress over its record are committed in one Kafka
// transaction.
//
// Memory is bounded: a key that does not move keeps a few records waiting, and what follows is read from the broker again
// when its turn comes.
package worker
