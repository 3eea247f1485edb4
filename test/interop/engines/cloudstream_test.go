package engines

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The binder creates the dead-letter topic, and sends each dead letter to the partition with its record's number.
var cloudStream = engine{"cloudstream", driverOf("CloudStream"), []scenario{
	{"dlq", func(r *row) {
		r.onLanes(r.job)
		cloudStreamOnLanes(r.startFleet(), "error."+r.Topic+"."+r.job)
	}},
	{"dlq-named", func(r *row) {
		const topic = "refused-orders"
		r.onLanes(r.job, "--dead-letter-topic", topic)
		cloudStreamOnLanes(r.startFleet("dlqName="+topic), topic)
	}},
}}

func cloudStreamOnLanes(f *fleet, deadLetters string) {
	f.collectDeadLetters(deadLetters)
	stop := f.flow()
	f.refuse(1) // its producer now has the topic's metadata from before the split
	f.scale(4)
	f.awaitWork()
	f.refuse(8)
	f.scale(1)
	f.awaitMerge()
	f.refuse(1)
	stop()
	f.finish(exactlyOnce, 5)
}

// refuse produces records that the application refuses, after 3 s of retries each, and waits for their dead letters.
func (r *row) refuse(n int) {
	r.t.Helper()
	before := r.ledger.Len()
	for i := range n {
		key := fmt.Sprint("dead", i)
		r.Produce(r.Direct, []*kgo.Record{kgo.KeyStringRecord(key, fmt.Sprint(r.ledger.Next(key)))})
	}
	r.await("the dead letters arrive", func() bool {
		arrived := map[string]bool{}
		for _, d := range r.ledger.Since(before) {
			if d.Diverted {
				arrived[d.Key] = true
			}
		}
		return len(arrived) == n
	})
}
