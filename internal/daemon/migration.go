package daemon

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
)

// Migration configures how groups and their offsets move between the daemon and Kafka.
type Migration struct {
	Adopt    Adoption      // --adopt-offsets
	Groups   string        // --coordinate-groups: a regular expression for whole group names; empty: none
	Mirror   Mirroring     // --mirror-offsets
	Interval time.Duration // --mirror-interval, at least 10 ms
}

// Adoption says whether the daemon looks at Kafka's group of the same name before it starts a group.
type Adoption string

// The values of --adopt-offsets.
const (
	AdoptAuto   Adoption = "auto"  // if Kafka denies the look, the group starts with a warning
	AdoptAlways Adoption = "true"  // if Kafka denies the look, a new group waits
	AdoptNever  Adoption = "false" // no look, no homes, no joint listing
)

// Mirroring says which groups are mirrored to Kafka, and have a guard member there.
type Mirroring string

// The values of --mirror-offsets.
const (
	MirrorAuto   Mirroring = "auto"  // all, like those that came from Kafka, if each daemon's settings allow it
	MirrorAlways Mirroring = "true"  // all
	MirrorNever  Mirroring = "false" // only those that came from Kafka
)

// mirrorsByDefault reports whether the settings allow [MirrorAuto]. Without Kafka's ACLs on groups, any client could write to Kafka's
// groups with the daemon's rights.
func (c *Config) mirrorsByDefault() bool {
	return c.Migration.Mirror == MirrorAuto && c.Migration.Adopt != AdoptNever && c.GroupAuthorization == gateway.RightsKafka
}

const minMirrorInterval = 10 * time.Millisecond

// Keys of a daemon's announcement. A switch is announced only when it is on, so that daemons may differ during a rolling restart.
const (
	settingAdopt  = "adopt-offsets"
	settingAuto   = "adopt-offsets.auto"
	settingMirror = "mirror-offsets"
	// settingMirrorAuto counts only once all daemons announce it.
	settingMirrorAuto = "mirror-offsets.auto"
)

func (c *Config) migrationSettings() (s []nodes.Setting) {
	switch c.Migration.Adopt {
	case AdoptAlways:
		s = append(s, nodes.Setting{Key: settingAdopt, Value: "true"})
	case AdoptAuto:
		s = append(s, nodes.Setting{Key: settingAuto, Value: "true"})
	case AdoptNever:
	}
	if c.mirrorsByDefault() {
		s = append(s, nodes.Setting{Key: settingMirrorAuto, Value: "true"})
	}
	if c.Migration.Mirror == MirrorAlways {
		s = append(s, nodes.Setting{Key: settingMirror, Value: "true"})
	}
	return s
}

// migration combines the switches of adoption and the mirror. Either is on if any daemon has it on: an election must not switch it off.
type migration struct {
	cfg                                   *Config
	othersAdopt, othersAuto, othersMirror atomic.Bool
	allMirrorAuto                         atomic.Bool
	groups                                groupPatterns // of --coordinate-groups
}

// follow takes the switches of the other daemons from their announcements.
func (m *migration) follow(im *nodes.Image) {
	announced := func(key string) bool {
		return m.cfg.clustered() && slices.ContainsFunc(im.Nodes, func(n nodes.Node) bool {
			return n.ID != m.cfg.NodeID && slices.ContainsFunc(n.Settings, func(s nodes.Setting) bool { return s.Key == key })
		})
	}
	m.othersAdopt.Store(announced(settingAdopt))
	m.othersMirror.Store(announced(settingMirror))
	m.othersAuto.Store(announced(settingAuto))
	m.allMirrorAuto.Store(len(im.Nodes) > 0 && im.AllHave(settingMirrorAuto))
}

// MustAdopt reports whether a daemon has an explicit --adopt-offsets.
func (m *migration) MustAdopt() bool {
	return m.cfg.Migration.Adopt == AdoptAlways || m.othersAdopt.Load()
}

// Adopts reports whether the check of Kafka's groups, homes and the joint listing are on.
func (m *migration) Adopts() bool {
	return m.cfg.Migration.Adopt == AdoptAuto || m.othersAuto.Load() || m.MustAdopt()
}

// Mirrors reports whether a daemon has an explicit --mirror-offsets.
func (m *migration) Mirrors() bool {
	return m.cfg.Migration.Mirror == MirrorAlways || m.othersMirror.Load()
}

// MirrorsAll reports whether the groups that began on the daemon are mirrored too, by that flag or by default.
func (m *migration) MirrorsAll() bool {
	return m.Mirrors() || m.cfg.mirrorsByDefault() && (!m.cfg.clustered() || m.allMirrorAuto.Load())
}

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

// aclCheckTimeout bounds the check of ACLs. Its first request may make Kafka create the offsets topic.
const aclCheckTimeout = 20 * time.Second

// Required reports whether a flag asks for adoption or the mirror. Otherwise groups run without their ACLs too.
func (m Migration) Required() bool { return m.Mirror == MirrorAlways || m.Adopt == AdoptAlways }

// CheckDefaultMirror names the ACLs without which groups run unguarded. Its finding is a note.
func CheckDefaultMirror(ctx context.Context, cfg *Config) []gateway.Finding {
	if !cfg.mirrorsByDefault() {
		return nil
	}
	if missing, _ := missingACLs(ctx, cfg, true); len(missing) > 0 { // CheckMigration reports a Kafka that cannot be asked
		return []gateway.Finding{{Text: fmt.Sprintf("To mirror all groups, so that they can roll back to Kafka, the daemon's user needs %s. Grant that, or set --%s=false.",
			strings.Join(missing, "; "), settingMirror)}}
	}
	return nil
}

// CheckMigration checks that the daemon's user has the ACLs that adoption and the mirror need.
func CheckMigration(ctx context.Context, cfg *Config) []gateway.Finding {
	flag, mirror := "--"+settingAdopt, cfg.Migration.Mirror == MirrorAlways
	if mirror {
		flag = "--" + settingMirror
	} else if cfg.Migration.Adopt == AdoptNever {
		return nil
	}
	switch missing, err := missingACLs(ctx, cfg, mirror); {
	case err != nil:
		return []gateway.Finding{{Text: fmt.Sprintf("Cannot check the ACLs for %s: %v.", flag, err)}}
	case len(missing) > 0 && !cfg.Migration.Required():
		return []gateway.Finding{{Text: fmt.Sprintf("The daemon's user lacks %s, so a group starts without a look at its members and offsets on Kafka. Grant that, or set %s=false.",
			strings.Join(missing, "; "), flag)}}
	case len(missing) > 0:
		return []gateway.Finding{{Text: fmt.Sprintf("For %s the daemon's user lacks %s.", flag, strings.Join(missing, "; "))}}
	}
	return []gateway.Finding{{OK: true, Text: fmt.Sprintf("The daemon's user has the ACLs for %s.", flag)}}
}

func missingACLs(ctx context.Context, cfg *Config, mirror bool) ([]string, error) {
	client, err := cfg.ownClient()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, aclCheckTimeout)
	defer cancel()
	return migrate.Client{Client: client}.MissingACLs(ctx, mirror)
}

// leavesGroups reports whether the operator leaves some groups to Kafka.
func (m *migration) leavesGroups() bool { return m.Adopts() && m.cfg.Migration.Groups != allGroups }
