package serve

import (
	"maps"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
)

// A consumer with client.rack is sent to the broker id whose daemon is in that rack and reads from a replica there (KIP-392). As in Kafka,
// only the leader's id names a preferred read replica, so that no two daemons can send a client back and forth.
//
// A client returns to the leader after any error at the replica, and acts on OFFSET_OUT_OF_RANGE only there. One that keeps returning at the
// same offset is therefore served. The first returns are not, because a rebalance or a seek causes them too.
const (
	maxRedirects   = 3
	redirectWindow = time.Minute
)

// replicaRedirects counts the recent redirects of a connection's partitions.
type replicaRedirects struct {
	byPart map[redirectKey]replicaRedirect
	swept  time.Time
}

type redirectKey struct {
	fetch.Bucket
	number int32 // the lanes of a partition have the same bucket
}

type replicaRedirect struct {
	offset int64
	count  int
	first  time.Time
}

// remoteRack returns the client's rack if that is not the rack of the daemon that is advertised for this port, and otherwise "".
func (f *cachedFetch) remoteRack() string {
	rack := f.req.Rack
	if f.filter != nil {
		rack = f.filter.Rack
	}
	if rack == "" || f.conn.broker < 0 {
		return ""
	}
	table := f.cfg.Metadata.Table()
	if own, ok := table.DaemonRack(table.AtPortOf(f.conn.broker)); !ok || own == rack {
		return ""
	}
	return rack
}

// preferReplica returns the preferred read replica of a part for a client in a remote rack, or -1. shown is the real partition
// whose replicas the client knows for the part. With a replica it marks the part as refused, so that the cache reads nothing for it and the fetch does not wait.
func (f *cachedFetch) preferReplica(part *cache.Part, shown fetch.Log, rack string, now time.Time) int32 {
	if rack == "" || part.Refused != 0 || part.Blank {
		return -1
	}
	metadata := f.cfg.Metadata
	table := metadata.Table()
	replicas, _ := metadata.Replicas(shown)
	replica, ok := replicas.InRack(table, rack)
	if !ok || replica == replicas.Leader || table.AtPortOf(f.conn.broker) != replicas.Leader {
		return -1
	}
	daemonRack, _ := table.DaemonRack(replica)
	if _, _, advertised := table.Advertised(replica); !advertised || daemonRack != rack || f.conn.redirects.of(part, now).count >= maxRedirects {
		return -1
	}
	part.Refused = codeNotLeader
	return replica
}

// reportRedirect turns the refusal of preferReplica into a result without an error, and counts it.
func (f *cachedFetch) reportRedirect(part *cache.Part, now time.Time) {
	part.Code = codeNone
	r := &f.conn.redirects
	if r.byPart == nil {
		r.byPart = map[redirectKey]replicaRedirect{}
	}
	if now.Sub(r.swept) >= redirectWindow {
		maps.DeleteFunc(r.byPart, func(_ redirectKey, old replicaRedirect) bool { return now.Sub(old.first) >= redirectWindow })
		r.swept = now
	}
	recent := r.of(part, now)
	recent.count++
	r.byPart[redirectKey{part.Bucket, part.Partition}] = recent
}

// of returns the redirects of a part at its present offset.
func (r *replicaRedirects) of(part *cache.Part, now time.Time) replicaRedirect {
	if recent, ok := r.byPart[redirectKey{part.Bucket, part.Partition}]; ok && recent.offset == part.Offset && now.Sub(recent.first) < redirectWindow {
		return recent
	}
	return replicaRedirect{offset: part.Offset, first: now}
}
