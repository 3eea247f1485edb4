package views

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const renamed = "client.software.name=my-service"

func TestRenamedKcatEnds(t *testing.T) {
	t.Parallel()
	r := startRig(t, setup{factor: 8})
	keys := keysOf(slices.Concat(r.write(200, 10), r.write(10, 10, 0))) // the last batch has no record for seven partitions
	assert.ElementsMatch(t, keys, r.kcat("-o", "beginning", "-e", "-X", renamed).all())
}

// Partition 1 gets nothing but markers, in more responses than the ten after which librdkafka gives up on empty batches.
func TestRenamedClientsFollowTheEnd(t *testing.T) {
	t.Parallel()
	for _, isolation := range []string{"read_uncommitted", "read_committed"} {
		t.Run(isolation, func(t *testing.T) {
			t.Parallel()
			r := startRig(t, setup{factor: 2})
			records := r.write(1, 10, 1)
			confluent := r.join("confluent-kafka", "renamed", "--isolation", isolation)
			readers := []*reader{confluent, r.java([]int64{0, 0}, renamed, "isolation.level="+isolation), r.franz(isolation, true)}
			plainFranz := r.franz(isolation, false)
			for range 15 {
				records = append(records, r.write(1, 10, 0)...)
				r.awaitPosition(1, r.End, readers...)
			}
			records = append(records, r.write(10, 10, 1)...)
			for _, rd := range append(readers, plainFranz) {
				r.awaitRecords(records, rd)
				assert.Empty(t, without(rd.keys(), keysOf(records)), "%s has handed a marker to its application", rd.name)
				assert.NotContains(t, rd.process.Stderr.String(), "consume:", rd.name)
			}
		})
	}
}

// franz starts a renamed franz-go in this process. It tells no position, so applications that read to the end keep control records.
func (r *rig) franz(isolation string, keepControl bool) *reader {
	options := []kgo.Opt{kgo.SoftwareNameAndVersion("my-service", "1"), kgo.ConsumeTopics(r.view)}
	if isolation == "read_committed" {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if keepControl {
		options = append(options, kgo.KeepControlRecords())
	}
	rd, client := r.inProcess("franz-go"), testbed.NewClient(r.T, r.Daemons.Bootstrap(), options...)
	go func(ctx context.Context) {
		for fetches := client.PollFetches(ctx); ctx.Err() == nil; fetches = client.PollFetches(ctx) {
			fetches.EachError(func(_ string, _ int32, err error) { fmt.Fprintln(&rd.process.Stderr, "consume:", err) })
			for record := range fetches.RecordsAll() {
				if keepControl && record.Attrs.IsControl() {
					fmt.Fprintf(&rd.stdout, `{"event":"position","partition":%d,"offset":%d}`+"\n", record.Partition, record.Offset+1)
				} else {
					fmt.Fprintf(&rd.stdout, `{"event":"record","key":"%s"}`+"\n", url.PathEscape(string(record.Key)))
				}
			}
		}
	}(r.T.Context())
	return rd
}
