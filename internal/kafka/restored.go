package kafka

import (
	"maps"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

const (
	// unknownEpochFor is how long a leader may take to learn of its own election.
	unknownEpochFor = 5 * time.Second
	// unknownEpochKept is how long a refusal is remembered.
	unknownEpochKept = 10 * time.Minute
)

type logEpoch struct {
	fetch.Log
	epoch int32
}

// EpochUnknown records that the cached leader of a partition has answered its cached epoch with UNKNOWN_LEADER_EPOCH. If that lasts, Kafka
// was restored from a backup, and the next Metadata response replaces the topic although its epochs are lower.
func (d *Directory) EpochUnknown(log fetch.Log, epoch int32) {
	c, now := &d.topics, time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	since, refused := c.unknownEpochs[logEpoch{log, epoch}]
	if !refused {
		maps.DeleteFunc(c.unknownEpochs, func(_ logEpoch, at time.Time) bool { return now.Sub(at) >= unknownEpochKept })
		c.unknownEpochs[logEpoch{log, epoch}] = now
		return
	}
	if t, ok := c.byName[log.Topic]; ok && now.Sub(since) >= unknownEpochFor {
		t.confirmedAt = time.Time{}
		c.byName[log.Topic] = t
	}
}
