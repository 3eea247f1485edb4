package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// parkedKeys lists the parked keys of a group for a command that concerns them only in passing.
func (c *laneClient) parkedKeys(ctx context.Context, group string) (list laneconfig.Keys, err error) {
	err = c.keyConfig(ctx, group, laneconfig.ParkedKeys, &list)
	// A user who may not list the keys can neither switch lanes nor read offsets, and is told so next. Kafka itself has no parked keys.
	for _, none := range []error{errNoKeys, kerr.GroupIDNotFound, kerr.GroupAuthorizationFailed} {
		if errors.Is(err, none) {
			return list, nil
		}
	}
	return list, err
}

// keysForNote is parkedKeys for a note, whose lack must not fail the command. It takes a third of --timeout at most.
func (c *laneClient) keysForNote(ctx context.Context, group string) laneconfig.Keys {
	ctx, cancel := context.WithTimeout(ctx, c.flags.timeout/3)
	defer cancel()
	list, _ := c.parkedKeys(ctx, group) // the daemon spares them all the same, and logs that
	return list
}

// countSpared returns the number of a partition's parked keys that stay behind when it is moved to an offset.
func countSpared(keys []laneconfig.ParkedKey, topic string, partition int32, offset int64) (n int) {
	for i := range keys {
		if k := &keys[i]; k.Topic == topic && k.Partition == partition && k.Committed < offset {
			n++
		}
	}
	return n
}

// sparedText explains a sum of countSpared.
func sparedText(keys int) string {
	return fmt.Sprintf("the records of %s keep waiting, and the committed offset stays at the first of them; keys skip --all drops them",
		plural(keys, "parked key"))
}

// noteSpared marks the moves that leave parked keys behind, and returns the number of those.
func noteSpared(moves []move, keys []laneconfig.ParkedKey) (sum int) {
	for i := range moves {
		m := &moves[i]
		m.SparedKeys = countSpared(keys, m.Topic, m.Partition, m.New)
		if m.SparedKeys > 0 {
			m.addNote("spares " + plural(m.SparedKeys, "parked key"))
		}
		sum += m.SparedKeys
	}
	return sum
}
