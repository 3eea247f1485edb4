// Package worker consumes Kafka topics through coordinatord as a range member: several workers, in one process or in many, share a
// partition by the hash of the record key. The records of one key are handled in order, across workers and rebalances; different keys
// are handled in parallel; a slow key delays only itself. To scale, start another process.
//
//	c, err := worker.New(worker.Config{
//		Brokers: []string{"localhost:9192"}, Group: "orders", Topics: []string{"orders"},
//		Workers: worker.Workers("w", 8),
//		Handler: func(ctx context.Context, r *kgo.Record) error { return handle(ctx, r) },
//	})
//	...
//	err = c.Run(ctx) // until ctx ends; then it finishes running handlers, commits and leaves
//
// A record is committed after its handler has returned nil. If the handler fails or panics, the record is retried with backoff until
// it succeeds; only its key waits meanwhile. An error wrapped by [Permanent] ends the retries: the record goes to the dead-letter
// topic, or is skipped if there is none. Each record is handled at least once. It is handled again only after a crash, or when a range
// was revoked by force; [Info].Lease is the fencing token that tells a newer owner from an older one.
//
// With [Config].ExactlyOnce a handler may call [Produce]: its output and the progress over its record are committed in one Kafka
// transaction.
//
// Memory is bounded: a stalled key keeps a few records queued, and its later records are fetched again when it resumes.
package worker
