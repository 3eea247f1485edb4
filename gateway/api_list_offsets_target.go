package gateway

import (
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/view"
)

// target is the real partition behind a partition that ListOffsets or OffsetForLeaderEpoch names.
type target struct {
	topic     string
	partition int32 // -1: there is none
	kind      targetKind
}

type targetKind uint8

const (
	realTarget targetKind = iota
	virtualTarget
	laneTarget
	blankTarget // its real partition serves only for the check of the client's ACLs
)

// numbered reports whether the partition is a number of a lane table, and so has no leader epoch.
func (t *target) numbered() bool { return t.kind == laneTarget || t.kind == blankTarget }

// targetResolver resolves the partitions of one request.
type targetResolver struct {
	upstream   *upstream
	views      *view.Image
	tables     *lane.Tables
	translated bool // at least one is no real partition
}

func (u *upstream) newTargetResolver() targetResolver {
	return targetResolver{upstream: u, views: u.srv.dir.metadata.Views(), tables: u.srv.laneTables()}
}

func (r *targetResolver) resolve(topic string, partition int32) target {
	if v := r.views.Named(topic); v != nil {
		if r.translated = true; !v.Has(partition) {
			return target{v.Topic, -1, virtualTarget}
		}
		return target{v.Topic, v.Real(partition), virtualTarget}
	}
	n, ok := r.upstream.resolveNumber(r.tables.ByName(topic), partition)
	if !ok {
		return target{topic, partition, realTarget}
	}
	if r.translated = true; n.blank {
		return target{topic, n.log.Partition, blankTarget}
	}
	return target{topic, n.log.Partition, laneTarget}
}
