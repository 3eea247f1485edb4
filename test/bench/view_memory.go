package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/load"
)

// viewMemory measures the peak resident memory of one daemon with the default cache. The cache is filled, and then the daemon meets
// batches that are small in Kafka and huge once decompressed. No size of this measurement shrinks.
func viewMemory(ctx context.Context, e *env) error {
	full, err := e.filled(ctx, topicShape{partitions: 1, megabytes: 320 * e.shrink, codec: "none", ratio: 1, batchKB: 256})
	if err != nil {
		return err
	}
	d, err := e.viewDaemon(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	report := func(what string) error {
		peak, err := d.peakResident()
		e.table.addCondition(fmt.Sprintf("%s (%.0f MiB)", what, peak/(1<<20)), peak/defaultCache, 2)
		return err
	}
	b, err := d.createView(ctx, full, viewFactor)
	if err != nil {
		return err
	}
	// Behind fast readers alone the cache reuses its pages, and never fills.
	stalled, err := openReaders(d.Bootstrap, b)
	if err != nil {
		return err
	}
	defer stalled.close()
	for _, r := range stalled {
		if err := r.readUpTo(ctx, 1); err != nil {
			return err
		}
	}
	if err := readAtFullSpeed(ctx, d.Bootstrap, b); err != nil {
		return err
	}
	cached, err := d.server.Metric(ctx, "coordinatord_view_cache_bytes")
	if err != nil {
		return err
	}
	if cached < 0.8*defaultCache {
		return fmt.Errorf("the cache is not full: it has %.0f bytes", cached)
	}
	if err := report("peak resident memory, times the cache's limit: a full cache"); err != nil {
		return err
	}
	for _, c := range []struct{ partitions, mebibytes int }{{1, 1024}, {2, 200}} {
		outcome, err := e.readOversized(ctx, d, c.partitions, c.mebibytes)
		if err != nil {
			return err
		}
		if err := report(fmt.Sprintf("… and %d x a zstd batch of %d MiB, %s", c.partitions, c.mebibytes, outcome)); err != nil {
			return err
		}
	}
	return nil
}

// readOversized writes one batch to each partition of a new topic, and has consumers attempt its view three times.
func (e *env) readOversized(ctx context.Context, d *viewDaemon, partitions, mebibytes int) (outcome string, err error) {
	const perMiB = 16 // records
	t := &filledTopic{partitions: partitions, name: fmt.Sprintf("oversized-%d", mebibytes), perPartition: mebibytes * perMiB}
	batch, err := zeroBatch(t.perPartition, 1<<20/perMiB)
	if err != nil {
		return "", err
	}
	if err := e.topic(ctx, t.name, partitions); err != nil {
		return "", err
	}
	conn, err := load.Dial(e.kafka)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	for p := range partitions {
		if err := produceBatch(ctx, conn, t.name, p, batch); err != nil {
			return "", err
		}
	}
	b, err := d.createView(ctx, t, viewFactor)
	if err != nil {
		return "", err
	}
	for range 3 {
		err := readAtFullSpeed(ctx, d.Bootstrap, b)
		refusal, ok := errors.AsType[*kerr.Error](err)
		switch {
		case err == nil:
			return "served", nil
		case !ok:
			return "", err
		}
		outcome = "refused with " + refusal.Message
	}
	return outcome, nil
}

// zeroBatch returns a zstd batch of records whose values are zeros.
func zeroBatch(records, valueBytes int) ([]byte, error) {
	var payload bytes.Buffer
	w, err := zstd.NewWriter(&payload, zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		return nil, err
	}
	value := make([]byte, valueBytes)
	var body, record []byte
	for i := range records {
		body = appendRecordBody(body[:0], i, appendKey(nil, i), value)
		record = append(binary.AppendVarint(record[:0], int64(len(body))), body...)
		if _, err := w.Write(record); err != nil {
			return nil, err
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return encodeBatch(payload.Bytes(), records, kgo.CodecZstd), nil
}
