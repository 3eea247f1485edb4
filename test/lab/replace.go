package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// NodeReplaced kills the leader with SIGKILL and, once the others serve, replaces it by a node with an empty data directory.
var NodeReplaced = Fault{"node replaced", needs{}, func(ctx context.Context, in *incident) error {
	in.kill(in.leader)
	if err := in.served(ctx); err != nil {
		return err
	}
	return in.Replace(ctx, in.leader)
}}

// Replace kills a node and brings it back with an empty data directory, by the procedure of docs/guides/cluster.md. It returns once the
// node is a voter and has caught up.
func (c *Cluster) Replace(ctx context.Context, n *Node) error {
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	n.Kill()
	id := fmt.Sprint(n.ID)
	if err := errors.Join(c.changeMembers(ctx, "is no member", "remove", id), os.RemoveAll(n.Dir)); err != nil {
		return err
	}
	started := make(chan error, 1)
	go func() { started <- n.Start(ctx) }() // it serves only after it was added
	if err := errors.Join(c.changeMembers(ctx, "is a member already", "add", n.member()), <-started); err != nil {
		return err
	}
	if err := c.changeMembers(ctx, "is a voter already", "promote", id); err != nil {
		return err
	}
	return c.CatchUp(ctx, n)
}

// member returns the node's entry in its --cluster flag.
func (n *Node) member() string {
	return strings.Split(n.Args[slices.Index(n.Args, "--cluster")+1], ",")[n.ID-1]
}

// changeMembers repeats a cluster command until it succeeds, or is refused with the words done since an earlier try took effect.
func (c *Cluster) changeMembers(ctx context.Context, done, command, node string) error {
	return poll(ctx, func() error {
		leader, err := c.Leader(ctx)
		if err != nil {
			return err
		}
		out, err := exec.CommandContext(ctx, leader.Bin, "cluster", command, node, "--node", leader.Raft).CombinedOutput()
		if err != nil && !bytes.Contains(out, []byte(done)) {
			return fmt.Errorf("cluster %s %s: %w: %s", command, node, err, bytes.TrimSpace(out))
		}
		return nil
	})
}

// PassSnapshotAround requires that each node can bring an empty one up to date, just after it has installed a snapshot and
// restarted. The logs must have been truncated. The nodes take no snapshots of their own afterwards, since one would hide a failure.
func (c *Cluster) PassSnapshotAround(ctx context.Context) error {
	for _, n := range c.Nodes {
		n.Args = append(n.Args, "--raft-snapshot-threshold=1000000")
	}
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	ring := append(c.Others(leader), leader)
	if err := c.Replace(ctx, ring[0]); err != nil {
		return err
	}
	for i, n := range ring {
		empty := ring[(i+1)%len(ring)]
		if err := c.passSnapshot(ctx, n, empty); err != nil {
			return fmt.Errorf("node %d does not bring the empty node %d up to date: %w", n.ID, empty.ID, err)
		}
	}
	return nil
}

func (c *Cluster) passSnapshot(ctx context.Context, from, to *Node) error {
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	if err := poll(ctx, func() error { return from.copyIsAheadOfSnapshot(ctx) }); err != nil {
		return err
	}
	from.Kill()
	if err := from.Start(ctx); err != nil {
		return err
	}
	if err := c.Transfer(ctx, from); err != nil {
		return err
	}
	return c.Replace(ctx, to)
}

// copyIsAheadOfSnapshot returns an error unless the node has a snapshot, and would restart from its materialised copy.
func (n *Node) copyIsAheadOfSnapshot(ctx context.Context) error {
	snapshot, err := n.Metric(ctx, "coordinatord_raft_snapshot_index")
	if err != nil {
		return err
	}
	copied, err := n.Metric(ctx, "coordinatord_raft_materialised_index")
	if err == nil && (snapshot == 0 || copied <= snapshot) {
		return fmt.Errorf("node %d has a snapshot at %.0f and its materialised copy at %.0f", n.ID, snapshot, copied)
	}
	return err
}
