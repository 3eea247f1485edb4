package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strings"

	"github.com/coordinatord/coordinatord/internal/home/migrate"
)

// copyUnlessOutdated is copyOne, but an export needs --force to overwrite the commits of a group that has moved on at Kafka.
func (f *copyFlags) copyUnlessOutdated(ctx context.Context, copier *migrate.Copier, group string) (migrate.Copied, error) {
	if f.flag != exportFlag {
		return f.copyOne(ctx, copier, group)
	}
	dry := *copier
	dry.Execute = false
	report, err := f.copyOne(ctx, &dry, group)
	if err != nil {
		return report, err
	}
	later, err := f.laterOnKafka(ctx, copier.From.Client, group)
	if err != nil {
		return report, fmt.Errorf("cannot compare the group with Kafka's: %w", err)
	}
	warning := overwriteWarning(report.Partitions, later)
	switch {
	case !f.execute:
	case warning != "" && !f.force:
		return report, fmt.Errorf("%s; leave the group out, or add --force", warning)
	default:
		report, err = f.copyOne(ctx, copier, group)
	}
	report.Warning = strings.Trim(report.Warning+"; "+warning, "; ")
	return report, err
}

// laterOnKafka returns the offsets that the group would take from Kafka: the daemon shows them to any client but a copier.
func (f *copyFlags) laterOnKafka(ctx context.Context, copier migrate.Client, group string) (migrate.Offsets, error) {
	client, err := f.client()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	stored, shown := copier.Read(ctx, group)[group], migrate.Client{Client: client}.Read(ctx, group)[group]
	maps.DeleteFunc(shown.Offsets, func(p migrate.Partition, o migrate.Offset) bool {
		own, ok := stored.Offsets[p]
		return ok && own.At == o.At
	})
	return shown.Offsets, cmp.Or(stored.Err, shown.Err)
}

// overwriteWarning is empty if an export changes none of the later offsets.
func overwriteWarning(export []migrate.CopiedPartition, later migrate.Offsets) string {
	var repeated, skipped int64
	for _, p := range export {
		if o, ok := later[migrate.Partition{Topic: p.Topic, Number: p.Partition}]; ok {
			repeated += max(0, o.At-p.New)
			skipped += max(0, p.New-o.At)
		}
	}
	if repeated+skipped == 0 {
		return ""
	}
	return fmt.Sprintf("the group has later commits on Kafka, so the export repeats up to %d records and skips up to %d", repeated, skipped)
}
