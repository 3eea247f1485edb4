package daemon

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
)

// Migration configures how groups and their offsets move between the daemon and Kafka.
type Migration struct {
	Adopt    bool          // --adopt-offsets; false: no look at Kafka's groups, no proof, no homes, no joint listing
	Groups   string        // --coordinate-groups: a regular expression for whole group names; empty: none
	Mirror   Mirroring     // --mirror-offsets
	Interval time.Duration // --mirror-interval, at least 10 ms
}

// Mirroring says which groups are mirrored to Kafka, and have a guard member there.
type Mirroring string

// The values of --mirror-offsets.
const (
	MirrorAuto   Mirroring = "auto"  // all, like those that came from Kafka, with adoption and while every daemon enforces Kafka's ACLs
	MirrorAlways Mirroring = "true"  // all
	MirrorNever  Mirroring = "false" // only those that came from Kafka
)

// right returns what the daemon's user must be allowed before the daemon takes a group. --group-authorization changes nothing here: it
// is no consent to lose the way back, and the groups that came from Kafka are mirrored under each of its values.
func (m Migration) right() migrate.Right {
	if m.Mirror == MirrorNever {
		return migrate.MayDescribe
	}
	return migrate.MayRead
}

// mirrorsByDefault reports whether this daemon's settings allow [MirrorAuto]. Without Kafka's ACLs on groups, any client could write to
// Kafka's groups with the daemon's rights.
func (c *Config) mirrorsByDefault() bool {
	return c.Migration.Mirror == MirrorAuto && c.Migration.Adopt && c.GroupAuthorization == gateway.RightsKafka
}

const minMirrorInterval = 10 * time.Millisecond

// The flags.
const (
	adoptFlag  = "adopt-offsets"
	mirrorFlag = "mirror-offsets"
)

// Keys of a daemon's announcement. A switch is announced only when it is on, so that daemons may differ during a rolling restart.
const (
	settingAdopt    = "adopt-offsets.auto"
	settingEnforces = "enforces-group-acls"

	// Daemons of v0.5.0 announce these instead, or combine them with their own flags.
	settingAdoptAlways  = "adopt-offsets"
	settingMirrorAlways = "mirror-offsets"
	settingMirrorAuto   = "mirror-offsets.auto" // implies settingEnforces
)

func (c *Config) migrationSettings() (s []nodes.Setting) {
	announce := func(key string, on bool) {
		if on {
			s = append(s, nodes.Setting{Key: key, Value: "true"})
		}
	}
	announce(settingAdopt, c.Migration.Adopt)
	announce(settingEnforces, c.GroupAuthorization == gateway.RightsKafka)
	announce(settingMirrorAlways, c.Migration.Mirror == MirrorAlways)
	announce(settingMirrorAuto, c.mirrorsByDefault())
	return s
}

func announces(n *nodes.Node, keys ...string) bool {
	return slices.ContainsFunc(n.Settings, func(s nodes.Setting) bool { return slices.Contains(keys, s.Key) })
}

// migration has the values of adoption and the mirror that apply: the leader's. Only the leader mirrors, so it needs just its own flags.
// The other daemons route and list groups by its --adopt-offsets.
type migration struct {
	cfg    *Config
	groups groupPatterns // of --coordinate-groups

	leaderDiffers atomic.Bool // in --adopt-offsets
	allEnforce    atomic.Bool // no daemon lets clients past Kafka's ACLs on groups

	mu     sync.Mutex
	image  *nodes.Image // nil: none yet
	leader uint64       // the last one that was known; 0: none yet
}

// follow takes the announcements of the daemons.
func (m *migration) follow(im *nodes.Image) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.image = im
	enforcing := 0
	for i := range im.Nodes {
		if announces(&im.Nodes[i], settingEnforces, settingMirrorAuto) {
			enforcing++
		}
	}
	m.allEnforce.Store(enforcing > 0 && enforcing == len(im.Nodes))
	m.compareWithLeader()
}

// followLeader takes the id of a new leader.
func (m *migration) followLeader(id uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.leader = id
	m.compareWithLeader()
}

// compareWithLeader needs m.mu.
func (m *migration) compareWithLeader() {
	differs := false
	if m.image != nil && m.leader != m.cfg.NodeID {
		leader, announced := m.image.Node(m.leader)
		differs = announced && announces(&leader, settingAdopt, settingAdoptAlways) != m.cfg.Migration.Adopt
	}
	m.leaderDiffers.Store(differs)
}

// Adopts reports whether the check of Kafka's groups, homes and the joint listing are on.
func (m *migration) Adopts() bool { return m.cfg.Migration.Adopt != m.leaderDiffers.Load() }

// Right returns what the proof of a group asks for.
func (m *migration) Right() migrate.Right { return m.cfg.Migration.right() }

// Mirrors reports whether --mirror-offsets is explicitly on.
func (m *migration) Mirrors() bool { return m.cfg.Migration.Mirror == MirrorAlways }

// MirrorsAll reports whether the groups that began on the daemon are mirrored too, by that flag or by default. Each daemon authorizes its
// own clients, so the leader's --group-authorization is not enough for the default.
func (m *migration) MirrorsAll() bool {
	return m.Mirrors() || m.cfg.mirrorsByDefault() && (!m.cfg.clustered() || m.allEnforce.Load())
}

// leavesGroups reports whether the operator leaves some groups to Kafka.
func (m *migration) leavesGroups() bool { return m.Adopts() && m.cfg.Migration.Groups != allGroups }

// selected reports whether --coordinate-groups or --lanes-groups names a group.
func (p *process) selected(group string) bool {
	return p.migration.groups.match(group) || p.laneGroups.match(group)
}

// flushMirror copies the last commits to Kafka when a leader shuts down. It has its own timeout, because one slow client can use up
// --stop-timeout.
func (p *process) flushMirror() {
	if p.serves && p.leads.Load() {
		ctx, cancel := context.WithTimeout(context.Background(), min(kafkaTimeout, p.cfg.StopTimeout))
		defer cancel()
		p.homes.Mirror().Flush(ctx)
		p.homes.Driver().Flush(ctx)
	}
}
