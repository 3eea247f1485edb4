package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/daemon/setting"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/internal/ops/estimate"
)

// maxSampleRecords bounds the memory of an estimate, which is up to 400 bytes for each different key, and as much for each value of a header.
const maxSampleRecords = 10_000_000

func (a *app) estimateCommand() *cobra.Command {
	c := clientFlags{bootstrapFlag: "kafka-brokers", security: *newDaemonFlags(), output: formatText}
	var topic, orderBy, keyless string
	var consumers []int
	var limits estimate.Limits
	var verbose bool
	cmd := &cobra.Command{
		Use:   "estimate --topic TOPIC --kafka-brokers host:port,...",
		Short: "Predict what more consumers would gain on a topic's keys",
		Long: `Reads a sample of a topic's newest records, and divides their keys among
consumers as lanes would, by --order-by and --keyless. Shows the speed-ups and the
heaviest keys. Every record is taken to cost the same.
--verbose adds a view, with its best factor, and workers. These always order by
key, and spread the records without one.

It connects to Kafka itself and needs no daemon. It needs only READ on the
topic, joins no group, and writes nothing. The output shows keys.`,
		Args: cobra.NoArgs,
		RunE: a.body(func(cmd *cobra.Command, _ []string) error {
			switch {
			case topic == "":
				return usagef("--topic is needed")
			case !kafka.LegalTopic(topic):
				return usagef("--topic: %q is not a valid topic name", topic)
			case len(c.bootstrap) == 0:
				return usagef("--kafka-brokers is needed: host:port of a broker")
			case limits.Records < 1 || limits.Records > maxSampleRecords:
				return usagef("--sample-records must be from 1 to %d", maxSampleRecords)
			case limits.Bytes < 1 || limits.Bytes > 1<<40:
				return usagef("--sample-bytes must be from 1 to %d", int64(1<<40))
			case slices.ContainsFunc(consumers, func(n int) bool { return n < 1 || n > estimate.MaxConsumers }):
				return usagef("--consumers must be from 1 to %d", estimate.MaxConsumers)
			}
			spread, err := laneconfig.ParseKeyless(keyless)
			if err != nil {
				return usagef("--keyless: %w", err)
			}
			rule, err := order.Parse(orderBy, spread)
			if err != nil {
				return usagef("--order-by: %w", err)
			}
			sample, err := a.readSample(cmd.Context(), &c, topic, rule, limits)
			if err != nil {
				return err
			}
			report := sample.Report(consumers)
			if rule.By == order.Header && report.Lacking == report.SampledRecords {
				return fmt.Errorf("none of the %d newest records of %s has the %s; names are case-sensitive", report.SampledRecords, topic, orderedPart(rule))
			}
			if c.output == formatJSON {
				return a.printJSON(report)
			}
			return a.printEstimate(report, rule, verbose)
		}),
	}
	fs := cmd.Flags()
	fs.StringVar(&topic, "topic", "", "the topic to sample")
	fs.IntSliceVar(&consumers, "consumers", nil, "group sizes to estimate; a view's factor is for the largest (default 2,4,...,64)")
	fs.StringVar(&orderBy, "order-by", "key", "the `order` of lanes, as in lanes enable: key, header:NAME or none")
	fs.StringVar(&keyless, "keyless", "ordered", "in lanes, records that lack the key or header stay `ordered` among themselves, or are spread (spread)")
	fs.BoolVar(&verbose, "verbose", false, "also estimate a view and workers")
	for _, name := range []string{"topic", "consumers", "order-by", "keyless"} {
		_ = fs.SetAnnotation(name, commandLineOnly, []string{"yes"})
	}
	fs.Int64Var(&limits.Records, "sample-records", 500_000, "how many records to read, over all partitions")
	limits.Bytes = 256 << 20
	fs.Var(setting.Bytes(&limits.Bytes), "sample-bytes", "how many bytes to read at most, but at least one batch of each partition")
	fs.Var(&hostsValue{&c.bootstrap}, c.bootstrapFlag, "the Kafka cluster: host:port,... (required)")
	c.security.registerSecurity(cmd)
	fs.DurationVar(&c.timeout, "timeout", 2*time.Minute, "time limit for reading the sample")
	registerOutput(cmd, &c.output)
	return cmd
}

func (a *app) readSample(ctx context.Context, c *clientFlags, topic string, rule order.Rule, limits estimate.Limits) (*estimate.Sample, error) {
	client, err := c.client()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	line := progressLine{w: a.stderr, topic: topic, redraw: isTerminal(a.stderr), printedAt: time.Now()}
	sample, err := estimate.Read(ctx, client, topic, rule, limits, func(p estimate.Progress) { line.update(p, time.Now()) })
	line.clear()
	switch {
	case err == nil:
		return sample, nil
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return nil, fmt.Errorf("there is no topic %s", topic)
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return nil, fmt.Errorf("cannot sample %s: this user needs READ on the topic", topic)
	case errors.Is(err, context.DeadlineExceeded) && line.progress.Bytes > 0:
		return nil, fmt.Errorf("cannot sample %s within --timeout %s (%d %% read): raise it, or lower --sample-records: %w", topic, c.timeout, line.percent(), err)
	case errors.Is(err, context.DeadlineExceeded):
		return nil, fmt.Errorf("cannot sample %s: no usable response from --kafka-brokers within --timeout %s: %w", topic, c.timeout, err)
	case line.started || errors.Is(err, estimate.ErrNoRecords):
		return nil, fmt.Errorf("cannot sample %s: %w", topic, err)
	}
	return nil, fmt.Errorf("cannot sample %s: %w", topic, c.explain(err))
}

// progressLine shows how far a sample has been read. A terminal gets one line that is redrawn; a log gets a line every five seconds.
type progressLine struct {
	w      io.Writer
	topic  string
	redraw bool

	started   bool
	progress  estimate.Progress
	printedAt time.Time
}

const eraseLine = "\r\x1b[K"

func (l *progressLine) percent() int { return int(100 * l.progress.Done) }

func (l *progressLine) update(p estimate.Progress, now time.Time) {
	before := ""
	after := "\n"
	interval := 5 * time.Second
	if l.redraw {
		before = eraseLine
		after = ""
		interval = 100 * time.Millisecond
	}
	first := !l.started
	l.started, l.progress = true, p
	if now.Sub(l.printedAt) >= interval || first && l.redraw {
		l.printedAt = now
		_, _ = fmt.Fprintf(l.w, "%sSampling %s: %d %%, %d records, %s%s", before, l.topic, l.percent(), p.Records, byteSize(p.Bytes), after)
	}
}

func (l *progressLine) clear() {
	if l.redraw && l.started {
		_, _ = io.WriteString(l.w, eraseLine)
	}
}
