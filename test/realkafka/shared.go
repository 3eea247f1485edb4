package realkafka

import (
	"context"
	"errors"
	"fmt"
	"os"
)

// SharedVariable names the environment variable with the address of the broker that the suites of make ci share.
const SharedVariable = "INTEROP_BROKER"

// StartShared starts the broker for [SharedVariable]. Its settings suit each job of .ci/jobs.yaml that is marked as shared.
func StartShared(ctx context.Context) (*Cluster, error) {
	return Start(ctx, Options{Properties: map[string]string{
		"auto.create.topics.enable":                "false",
		"offsets.topic.num.partitions":             "3",
		"transaction.state.log.num.partitions":     "3",
		"log.cleaner.backoff.ms":                   "500",
		"log.cleaner.dedupe.buffer.size":           "4194304",
		"log.index.size.max.bytes":                 "65536",
		"group.consumer.heartbeat.interval.ms":     "1000",
		"group.consumer.min.heartbeat.interval.ms": "1000",
		"group.streams.min.session.timeout.ms":     "1000",

		"transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
	}})
}

// AttachOrStart returns the broker of [SharedVariable] if that is set, and otherwise calls [Start]. The shared broker has the settings
// of [StartShared] in place of o.Properties, and the topics of other suites. It cannot be killed or stopped, and Close leaves it running.
func AttachOrStart(ctx context.Context, o Options) (*Cluster, error) {
	address := os.Getenv(SharedVariable)
	if address == "" {
		return Start(ctx, o)
	}
	if o.Brokers > 1 || o.FirstID > 1 || o.Version != "" || o.SASL != nil || o.Keystore != "" || len(o.Listeners)+len(o.Racks)+len(o.Hosts) > 0 {
		return nil, errors.New("realkafka: this test needs more than one plain broker: unset " + SharedVariable)
	}
	if err := Ready(ctx, address); err != nil {
		return nil, fmt.Errorf("realkafka: %s=%s: %w", SharedVariable, address, err)
	}
	return &Cluster{brokers: []*Broker{{ID: 1, Addr: address, attached: true}}}, nil
}

// mustBeOwn keeps a test from passing with a fault that it has not caused.
func (b *Broker) mustBeOwn() {
	if b.attached {
		panic("realkafka: a test that stops its broker cannot use " + SharedVariable)
	}
}
