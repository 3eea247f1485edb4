package engines

import (
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/test/numbered"
	"github.com/stretchr/testify/assert"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The listeners refuse every record of the key k0, and each of k1 once. auto.offset.reset keeps its default, latest, so a lane or a
// virtual partition that is assigned without an offset would lose records.
var spring = engine{"spring", driverOf("Spring"), []scenario{
	{"lanes", func(r *row) { springOnLanes(r, exactlyOnce, "retries=blocking") }},
	{"lanes-retry-topics", func(r *row) { springOnLanes(r, exactlyOnce, "retries=topics") }},
	// The consumers of both topics are app-0, app-1 and so on, so all see the retry topic's lanes. Spring then sends retries to a
	// lane's number, unless it has a partition resolver.
	{"lanes-client-id", func(r *row) { springOnLanes(r, exactlyOnce, "retries=topics", "spring.kafka.client-id=app") }},
	{"lanes-resolver", func(r *row) { springOnLanes(r, exactlyOnce, "retries=topics-by-key", "spring.kafka.client-id=app") }},
	{"lanes-kill", func(r *row) { springOnLanes(r, atLeastOnce, "retries=blocking") }},
	{"view", springOnView},
}}

// An instance with three consumers joins one with a single consumer, and leaves again. With atLeastOnce the daemon is killed in between.
func springOnLanes(r *row, g guarantee, properties ...string) {
	r.onLanes(r.job)
	r.CreateTopic(r.Topic+"-retry", testbed.Topic{})
	args := slices.Concat(properties, []string{"dead-letters=" + r.deadLetters()})
	r.call("start", append(args, "instance=first")...)
	r.awaitNoLag(r.job) // Spring commits the position at which a new group starts.
	if !slices.Contains(properties, "retries=blocking") {
		r.awaitEnd(r.job, r.Topic+"-retry") // Its consumers are members of the same group.
	}
	stop := r.flow()
	r.awaitProgress()
	r.call("start", append(args, "instance=second", "spring.kafka.listener.concurrency=3")...)
	r.awaitLanes(4)
	if g == atLeastOnce {
		r.crashDaemon()
	}
	r.awaitDelivery("a record of a lane is retried", func(d numbered.Delivery) bool { return d.Key == "k1" })
	r.awaitProgress()
	r.call("stop", "instance=second")
	r.awaitMerge()
	stop()
	r.finishSpring(g, 5)
}

// The application moves from the topic to a view, and keeps its dead-letter topic.
func springOnView(r *row) {
	r.onTopic()
	args := []string{"instance=first", "retries=blocking", "dead-letters=" + r.deadLetters()}
	r.call("start", args...)
	r.awaitNoLag(r.job)
	r.write(5)
	r.awaitAll()
	r.call("stop", args...)
	r.write(15)
	r.input = r.createView()
	r.Command(r.t, "views", "move", "--group", r.job, "--to", r.input)
	r.call("start", append(args, fmt.Sprint("spring.kafka.listener.concurrency=", factor))...)
	r.finishSpring(exactlyOnce, factor)
}

func (r *row) finishSpring(g guarantee, partitions int) {
	r.t.Helper()
	r.awaitAll()
	r.awaitNoLag(r.job)
	r.call("stop", "instance=first")
	r.judge(g, partitions)
	assert.False(r.t, slices.ContainsFunc(r.ledger.Since(0), func(d numbered.Delivery) bool { return d.Diverted != (d.Key == "k0") }), "the dead letters are the records of k0")
}
