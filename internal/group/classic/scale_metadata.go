package classic

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// missingSourcesGrace exceeds a Java client's reconnect backoff of 10 s, ten times the default, and the fifth that it may add.
const missingSourcesGrace = 15 * time.Second

// doubtMissingSources says why the leader of a scaled application must assign again; "" if it need not. A Java client that has just lost
// its broker connections, as in a scaling, can end the refresh of [Group.refreshLeader] without metadata for its inputs, and would stop
// all members. An error that persists reaches them, as on Kafka.
func (g *Group) doubtMissingSources(members []image.MemberImage) string {
	missing := g.Leader.Durable.App(g.Name).Scaled() &&
		slices.ContainsFunc(members, func(m image.MemberImage) bool { return consumerproto.ReportsMissingSources(m.Assignment) })
	if missing && g.doubtEnd == 0 {
		g.doubtEnd = g.Leader.Now + missingSourcesGrace
	}
	if missing && g.Leader.Now < g.doubtEnd {
		return "the group leader has no metadata for a source topic"
	}
	return ""
}
