package daemon

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/raftstore"
)

// The values of --role.
const (
	RoleVoter = "voter" // a voter, or a learner that is to be promoted
	RoleData  = "data"  // a learner for good, which adds capacity for clients' traffic
)

const maxRackBytes = 255

func (c *Config) validateRole() error {
	switch {
	case c.Role != RoleVoter && c.Role != RoleData:
		return bad(fmt.Sprintf("%q is neither %s nor %s", c.Role, RoleVoter, RoleData), "role")
	case c.Role == RoleData && c.Join == "":
		return bad("a data daemon has no vote, so it needs --join with the peer port of a node of the cluster", "role", "join")
	case len(c.Rack) > maxRackBytes || !utf8.ValidString(c.Rack) || strings.ContainsFunc(c.Rack, unicode.IsControl) || c.Rack != strings.TrimSpace(c.Rack):
		return bad(fmt.Sprintf("a rack is text of at most %d bytes, without control characters or spaces at its ends", maxRackBytes), "rack")
	}
	return nil
}

// roleSettings returns the settings by which a daemon announces its role and its rack.
func (c *Config) roleSettings() (settings []nodes.Setting) {
	if c.Role == RoleData {
		settings = append(settings, nodes.DataSetting())
	}
	if c.Rack != "" {
		settings = append(settings, nodes.RackSetting(c.Rack))
	}
	return settings
}

// brokerRacks returns the racks that the placement follows; none if no daemon has a rack.
func brokerRacks(im *nodes.Image, brokers *kafka.Table) nodes.Racks {
	if !anyRack(im) {
		return nil
	}
	return brokers.Racks()
}

func anyRack(im *nodes.Image) bool {
	return slices.ContainsFunc(im.Nodes, func(n nodes.Node) bool { return n.Rack() != "" })
}

// registerRole adds the gauge that shows a forgotten promotion.
func (p *process) registerRole(reg prometheus.Registerer, store *raftstore.Store) {
	reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "coordinatord_raft_unpromoted", Help: "1 while this node is a learner without --role data.", ConstLabels: prometheus.Labels{"shard": strconv.Itoa(shard)},
	}, func() float64 {
		if p.cfg.Role != RoleData && slices.ContainsFunc(store.Members(), func(m raftstore.Member) bool { return m.ID == p.cfg.NodeID && !m.Voter }) {
			return 1
		}
		return 0
	}))
}
