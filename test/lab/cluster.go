package lab

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"sync"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// Cluster is one or more daemons beside one Kafka. Each is a process that a test may kill, stop, hang and restart on the same ports.
type Cluster struct {
	Nodes []*Node
	Kafka string // host:port,… of the brokers; "" in mode Dev

	mode    Mode
	tags    []string // of the binary, if Start built it
	net     *network // nil unless a fault of Options.Faults needs it
	http    http.Client
	cleanup []func()
}

// Start starts nodes, all if none is named, and returns once they serve. At the first start they wait for one another.
func (c *Cluster) Start(ctx context.Context, nodes ...*Node) error {
	return c.each(nodes, func(n *Node) error { return n.Start(ctx) })
}

// Kill ends nodes with SIGKILL, all if none is named.
func (c *Cluster) Kill(nodes ...*Node) {
	_ = c.each(nodes, func(n *Node) error { n.Kill(); return nil })
}

// Stop ends all nodes in order. It is an error if one does not exit with 0.
func (c *Cluster) Stop() error { return c.each(nil, (*Node).Stop) }

func (c *Cluster) each(nodes []*Node, f func(*Node) error) error {
	if len(nodes) == 0 {
		nodes = c.Nodes
	}
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() { errs[i] = f(n) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// Roll stops and starts the nodes one after another. change, unless nil, is called while a node is stopped.
func (c *Cluster) Roll(ctx context.Context, change func(*Node)) error {
	for _, n := range c.Nodes {
		if err := n.Stop(); err != nil {
			return err
		}
		if change != nil {
			change(n)
		}
		if err := n.Start(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Close kills the nodes and releases everything that [Start] acquired.
func (c *Cluster) Close() {
	c.Kill()
	for _, release := range slices.Backward(c.cleanup) {
		release()
	}
	c.cleanup = nil
}

// Bootstrap is the bootstrap.servers string of all nodes.
func (c *Cluster) Bootstrap() string { return strings.Join(c.Addrs(), ",") }

// Addrs returns the bootstrap address of each node.
func (c *Cluster) Addrs() (addrs []string) {
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Bootstrap)
	}
	return addrs
}

// Leader waits until a running node reports itself as the leader.
func (c *Cluster) Leader(ctx context.Context) (leader *Node, err error) {
	if c.mode != Replicated {
		return c.Nodes[0], nil
	}
	err = poll(ctx, func() error {
		for _, n := range c.Nodes {
			if !n.answers() {
				continue
			}
			if v, err := c.View(ctx, n); err == nil && v.LeaderID == uint64(n.ID) {
				leader = n
				return nil
			}
		}
		return errors.New("no node leads")
	})
	return leader, err
}

// CatchUp waits until a node has applied all that the leader has applied now.
func (c *Cluster) CatchUp(ctx context.Context, n *Node) error {
	const applied = "coordinatord_raft_applied_index"
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	want, err := leader.Metric(ctx, applied)
	if err != nil {
		return err
	}
	return poll(ctx, func() error {
		have, err := n.Metric(ctx, applied)
		if err == nil && have < want {
			return fmt.Errorf("node %d has applied %.0f of %.0f entries", n.ID, have, want)
		}
		return err
	})
}

// Transfer hands leadership to a node, and returns once that node was seen leading. An election may interrupt a transfer, so it is
// repeated.
func (c *Cluster) Transfer(ctx context.Context, to *Node) error {
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	return poll(ctx, func() error {
		if leader, err := c.Leader(ctx); err != nil || leader == to {
			return err
		}
		cmd := exec.CommandContext(ctx, to.Bin, "cluster", "transfer", fmt.Sprint(to.ID), "--node", to.Raft)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("hand leadership to node %d: %w: %s", to.ID, err, bytes.TrimSpace(out))
		}
		leader, err := c.Leader(ctx)
		if err == nil && leader != to {
			return fmt.Errorf("node %d leads after the transfer to node %d", leader.ID, to.ID)
		}
		return err
	})
}

// Advertised waits until all nodes have registered and agree which node clients are sent to for a broker, and returns that node.
// From then on the address moves only if the node ends.
func (c *Cluster) Advertised(ctx context.Context, broker int32) (n *Node, err error) {
	if err := poll(ctx, func() error { n, err = c.advertised(ctx, broker); return err }); err != nil {
		return nil, fmt.Errorf("the node advertised for broker %d: %w", broker, err)
	}
	return n, nil
}

// Follower returns the node that is advertised for a broker, after making another node the leader.
func (c *Cluster) Follower(ctx context.Context, broker int32) (*Node, error) {
	node, err := c.Advertised(ctx, broker)
	if err != nil {
		return nil, err
	}
	return node, c.Transfer(ctx, c.Others(node)[0])
}

func (c *Cluster) advertised(ctx context.Context, broker int32) (node *Node, err error) {
	for _, n := range c.Nodes {
		if !n.answers() {
			continue
		}
		view, err := c.View(ctx, n)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(view.Nodes, func(n httpapi.Node) bool { return slices.Contains(n.Brokers, broker) })
		unregistered := slices.ContainsFunc(view.Nodes, func(n httpapi.Node) bool { return n.Bootstrap == "" })
		if i < 0 || unregistered || node != nil && node != c.Nodes[view.Nodes[i].ID-1] {
			return nil, fmt.Errorf("node %d does not know yet, or another one says otherwise: %+v", n.ID, view.Nodes)
		}
		node = c.Nodes[view.Nodes[i].ID-1]
	}
	if node == nil {
		return nil, errors.New("no node answers")
	}
	return node, nil
}

// Others returns the nodes that are not the given one.
func (c *Cluster) Others(than *Node) (others []*Node) {
	for _, n := range c.Nodes {
		if n != than {
			others = append(others, n)
		}
	}
	return others
}

// View is what a node answers to GET /v1/cluster.
func (c *Cluster) View(ctx context.Context, n *Node) (v httpapi.Cluster, err error) {
	text, err := get(ctx, &c.http, n.HTTP, "/v1/cluster")
	if err == nil {
		err = json.Unmarshal(text, &v)
	}
	return v, err
}
