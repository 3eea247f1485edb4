package serve

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/session"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// fencedWait delays a response with nothing but refusals, which a Java consumer follows with its next fetch at once.
const fencedWait = 100 * time.Millisecond

// nameOf returns the name of a requested topic; "" if Kafka does not tell it.
func (c *Conn) nameOf(t session.Topic) string {
	if t.Name != "" {
		return t.Name
	}
	metadata := c.service.cfg.Metadata
	name, _, known := metadata.LookupID(t.ID)
	if !known && time.Since(c.refreshFailed) >= metadataWait {
		ctx, cancel := context.WithTimeout(c.service.ctx, metadataWait)
		defer cancel()
		_ = metadata.RefreshTopics(ctx, nil, [][16]byte{t.ID}) // after a failure the topic stays unknown
		if name, _, known = metadata.LookupID(t.ID); !known {
			c.refreshFailed = time.Now()
		}
	}
	return name
}

// scaledPart completes a part of a scaled application's client. denied is the error code of the client's ACLs.
func (f *cachedFetch) scaledPart(part *cache.Part, t fetchTopic, target *Target, denied int16) {
	switch {
	case target.Kind != Scaled || f.scope.Held || t.stopped:
		part.Refused = codeNotLeader
		f.fenced = true
	case !f.scope.MayFetch(target.Topic, part.LeaderEpoch):
		part.Refused = kerr.FencedLeaderEpoch.Code
		f.fenced = true
	default:
		part.LeaderEpoch = target.RealEpoch(part.LeaderEpoch)
		f.viewPart(part, t, target.Bucket, denied)
		end, ok := f.levelOf(part)
		if ok {
			f.conn.service.Starts.note(f.scope.App.Name, part.Topic, part.Partition, part.Offset)
		}
		if ok && part.Offset >= end {
			part.MaxBytes = 1 // its records are dropped, and must leave room for those of the others
		}
	}
}

// stopAtGrowth takes the records from the parts of a scaled input that has grown. A producer can learn of that before the daemon does, and
// a task would process a key that has moved without its state.
func (f *cachedFetch) stopAtGrowth() {
	for i := 0; f.scope.App.Scaled() && i < len(f.parts); i++ {
		p := &f.parts[i]
		at := p.Misplaced()
		if p.Size == 0 || at.IsZero() {
			continue
		}
		if t := f.topics[f.cached[i].Topic]; t.scaled && f.cfg.Metadata.ConfirmInput(f.conn.service.ctx, t.view, at) != nil {
			p.Records, p.Size, p.Code = nil, 0, codeNotLeader
			f.fenced = true
		}
	}
}

// markBatches puts the mark into the leader epochs of the batches, from which a consumer takes the epoch of its position. The cache's own
// batches are shared with other readers.
func (f *cachedFetch) markBatches(part *cache.Part) {
	batches := slices.Concat(part.Records...)
	split.MapEpochs(batches, f.scope.App.Marking(part.Topic).Shown)
	part.Records = [][]byte{batches}
}

func (f *cachedFetch) paceFenced() {
	if !f.fenced || slices.ContainsFunc(f.parts, func(p cache.Part) bool { return p.Size > 0 && p.HasRecords() }) {
		return
	}
	if f.fromBroker != nil {
		if size, _ := recordBytes(f.fromBroker); size > 0 {
			return
		}
	}
	ctx, cancel := f.conn.client.UntilClosed()
	defer cancel()
	await.Sleep(ctx, min(fencedWait, time.Duration(f.req.MaxWaitMillis)*time.Millisecond))
}

// RealEpoch returns a leader epoch of a request as Kafka knows it.
func (t *Target) RealEpoch(epoch int32) int32 {
	if t.Kind == Scaled {
		return t.marking.Real(epoch)
	}
	return epoch
}

// ShownEpoch is the inverse of [Target.RealEpoch], for a partition that exists.
func (t *Target) ShownEpoch(epoch int32) int32 {
	if t.Kind == Scaled {
		return t.marking.Shown(epoch)
	}
	return epoch
}
