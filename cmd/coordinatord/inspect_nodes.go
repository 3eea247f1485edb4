package main

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
)

// inspectNode is a daemon's registration in the cluster.
type inspectNode struct {
	ID          uint64            `json:"id"`
	Release     string            `json:"release"`
	Bootstrap   string            `json:"bootstrap"`    // host:port
	BrokerPorts string            `json:"broker_ports"` // first-last
	FirstBroker int32             `json:"first_broker"`
	State       string            `json:"state"`
	Brokers     []int32           `json:"brokers"` // the broker ids for which it is advertised
	Settings    map[string]string `json:"settings"`
}

func inspectedNodes(im *nodes.Image) []inspectNode {
	var out []inspectNode
	for i := range im.Nodes {
		n := &im.Nodes[i]
		node := inspectNode{
			ID: n.ID, Release: n.Release, Bootstrap: net.JoinHostPort(n.Host, strconv.Itoa(int(n.Bootstrap))),
			BrokerPorts: fmt.Sprintf("%d-%d", n.FirstPort, n.LastPort), FirstBroker: n.FirstBroker, State: nodeState(n),
			Brokers: im.Brokers(n.ID), Settings: make(map[string]string, len(n.Settings)),
		}
		for _, s := range n.Settings {
			node.Settings[s.Key] = s.Value
		}
		out = append(out, node)
	}
	return out
}

func nodeState(n *nodes.Node) string {
	switch {
	case n.Draining:
		return "draining"
	case n.Gone:
		return "gone"
	case n.Returning:
		return "returning"
	}
	return "serving"
}

// nodesText formats a record of the nodes as one line.
func nodesText(im *nodes.Image) string {
	states := make([]string, len(im.Nodes))
	for i := range im.Nodes {
		states[i] = fmt.Sprintf("%d:%s", im.Nodes[i].ID, nodeState(&im.Nodes[i]))
	}
	places := make([]string, len(im.Placement))
	for i, p := range im.Placement {
		places[i] = fmt.Sprintf("%d:%d", p.Broker, p.Node)
	}
	return fmt.Sprintf("Nodes sequence=%d nodes=%s brokers=%s", im.Sequence, strings.Join(states, ","), strings.Join(places, ","))
}

func (a *app) printInspectedNodes(list []inspectNode) error {
	t := table{heading: []string{"NODE", "STATE", "BOOTSTRAP", "BROKER-PORTS", "BROKERS", "RELEASE"}}
	for _, n := range list {
		t.add(n.ID, n.State, n.Bootstrap, n.BrokerPorts, strings.Trim(fmt.Sprint(n.Brokers), "[]"), n.Release)
	}
	return a.printTable(&t)
}
