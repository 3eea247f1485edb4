package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/daemon"
)

// clusterFlags configure the connection of a command to a node's peer port.
type clusterFlags struct {
	node    string
	tls     daemon.PeerTLS
	timeout time.Duration
	output  format
}

func (f *clusterFlags) register(cmd *cobra.Command) {
	f.node, f.timeout, f.output = daemon.DefaultConfig().RaftListen, 15*time.Second, formatText
	fs := cmd.Flags()
	fs.StringVar(&f.node, "node", f.node, "peer port (--raft-listen) of any node of the cluster, host:port")
	fs.StringVar(&f.tls.Cert, "peer-tls-cert", "", "PEM file with a certificate signed by the nodes' CA, if they use TLS")
	fs.StringVar(&f.tls.Key, "peer-tls-key", "", "PEM file with the certificate's key")
	fs.StringVar(&f.tls.CA, "peer-tls-ca", "", "PEM file with the CA of the nodes' certificates")
	fs.DurationVar(&f.timeout, "timeout", f.timeout, "time limit for the whole command")
}

// client returns an admin client of the node. Its connections carry no node id.
func (f *clusterFlags) client() (*admin.Client, error) {
	if err := checkHostPort(f.node); err != nil {
		return nil, usagef("--node: %w", err)
	}
	tls, err := f.tls.ClientConfig()
	if err != nil {
		return nil, err
	}
	return &admin.Client{Dial: &peer.Dialer{TLS: tls}, Addr: f.node}, nil
}

func (a *app) clusterCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cluster",
		Short: "Show and change the cluster's membership",
		Long: `Shows and changes the membership of the Raft cluster. The commands connect to
the peer port (--raft-listen) of any node, which forwards them to the leader.
Changes are made one at a time, and a change that could cost the quorum is
refused. A node is added as a learner, and promoted when it has caught up.`,
	}
	return a.parentCommand(cmd,
		a.clusterMembersCommand(), a.clusterAddCommand(), a.clusterPromoteCommand(), a.clusterRemoveCommand(),
		a.clusterTransferCommand(), a.clusterSnapshotCommand(), a.clusterRecoverCommand(),
	)
}

// adminCommand returns a command that sends one admin request and prints a line on success.
func (a *app) adminCommand(use, short, long string, args cobra.PositionalArgs, f func(ctx context.Context, c *admin.Client, args []string) (done string, err error)) (*cobra.Command, *clusterFlags) {
	flags := &clusterFlags{}
	cmd := &cobra.Command{
		Use: use, Short: short, Long: long, Args: args,
		RunE: a.body(func(cmd *cobra.Command, args []string) error {
			client, err := flags.client()
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), flags.timeout)
			defer cancel()
			done, err := f(ctx, client, args)
			if err != nil {
				return nodeError(flags, err)
			}
			_, err = fmt.Fprintln(a.stdout, done)
			return err
		}),
	}
	flags.register(cmd)
	return cmd, flags
}

// nodeError adds the address to a connection error. Errors in the node's response are complete already.
func nodeError(f *clusterFlags, err error) error {
	for _, own := range []error{admin.ErrRefused, admin.ErrNoLeader, admin.ErrStarting, admin.ErrFailed} {
		if errors.Is(err, own) {
			return errors.New(printable(err.Error()))
		}
	}
	return fmt.Errorf("--node %s: %s (the peer port is open only with --cluster or --join)", f.node, printable(err.Error()))
}

func parseNode(s string) (uint64, error) {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil || n == 0 {
		return 0, usagef("%q is not a node id: must be a number, at least 1", s)
	}
	return n, nil
}

func (a *app) clusterMembersCommand() *cobra.Command {
	f := &clusterFlags{}
	cmd := &cobra.Command{
		Use:   "members",
		Short: "List the nodes as the leader sees them; exit 1 if a voter is down",
		Args:  cobra.NoArgs,
		RunE: a.body(func(cmd *cobra.Command, _ []string) error {
			client, err := f.client()
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), f.timeout)
			defer cancel()
			members, err := client.Members(ctx)
			if err != nil {
				return nodeError(f, err)
			}
			return a.printMembers(f.output, members)
		}),
	}
	f.register(cmd)
	registerOutput(cmd, &f.output)
	return cmd
}

func (a *app) printMembers(output format, m *admin.Members) error {
	dead := false
	t := table{heading: []string{"NODE", "ROLE", "RAFT", "ANSWERS", "LAST-INDEX", "BEHIND"}}
	for _, n := range m.Nodes {
		role, responds, last, behind := "voter", "yes", fmt.Sprint(n.LastIndex), "0"
		switch {
		case n.ID == m.Leader:
			role = "leader"
		case !n.Voter && n.Data:
			role = "data"
		case !n.Voter:
			role = "learner"
		case n.Voteless:
			role = "voter without a vote" // it lost its data directory
		}
		if m.Last > n.LastIndex {
			behind = fmt.Sprint(m.Last - n.LastIndex)
		}
		if !n.Alive {
			dead = dead || n.Voter
			responds = "no"
			if n.SilentMs >= 0 {
				responds = "not for " + (time.Duration(n.SilentMs) * time.Millisecond).Round(100*time.Millisecond).String()
			} else {
				last, behind = "", ""
			}
		}
		t.add(n.ID, role, n.Raft, responds, last, behind)
	}
	var err error
	if output == formatJSON {
		err = a.printJSON(m)
	} else if _, err = fmt.Fprintf(a.stdout, "leader %d, term %d\n", m.Leader, m.Term); err == nil {
		err = a.printTable(&t)
		for _, n := range m.Nodes {
			err = cmp.Or(err, a.printRefusal(n.Refused))
		}
	}
	if err == nil && dead {
		return errReported
	}
	return err
}

// printRefusal prints why a node of the table above is refused, if it is.
func (a *app) printRefusal(reason string) (err error) {
	if reason != "" {
		_, err = fmt.Fprintf(a.stdout, "refused: %s\n", printable(reason))
	}
	return err
}

func (a *app) clusterAddCommand() *cobra.Command {
	cmd, _ := a.adminCommand("add ID@host:port", "Add a node as a learner, at the address of its peer port",
		`Adds a node as a learner: it replicates the log, but has no vote until it is
promoted. A daemon with that id must run at the address, with an empty data
directory. Start it with --cluster listing all nodes; a daemon that is started
with --join adds itself.`,
		cobra.ExactArgs(1), func(ctx context.Context, c *admin.Client, args []string) (string, error) {
			number, addr, ok := strings.Cut(args[0], "@")
			if !ok {
				return "", usagef("%q is not id@host:port", args[0])
			}
			id, err := parseNode(number)
			if err != nil {
				return "", err
			}
			if err := checkHostPort(addr); err != nil {
				return "", usagef("%w", err)
			}
			return fmt.Sprintf("node %d is a learner; coordinatord cluster promote %d makes it a voter when it has caught up", id, id), c.Add(ctx, id, addr)
		})
	return cmd
}

func (a *app) clusterPromoteCommand() *cobra.Command {
	wait := false
	cmd, _ := a.adminCommand("promote ID", "Promote a learner that has caught up to a voter", "", cobra.ExactArgs(1),
		func(ctx context.Context, c *admin.Client, args []string) (string, error) {
			id, err := parseNode(args[0])
			if err != nil {
				return "", err
			}
			return fmt.Sprintf("node %d is a voter", id), promote(ctx, c, id, wait)
		})
	cmd.Flags().BoolVar(&wait, "wait", false, "retry until the node has caught up, or until --timeout")
	_ = cmd.Flags().SetAnnotation("wait", commandLineOnly, []string{"yes"})
	return cmd
}

// promotePause is the backoff of promote --wait.
const promotePause = 200 * time.Millisecond

func promote(ctx context.Context, c *admin.Client, id uint64, wait bool) error {
	for {
		err := c.Promote(ctx, id)
		if !wait || err == nil || !errors.Is(err, admin.ErrRefused) {
			return err
		}
		members, membersErr := c.Members(ctx)
		if membersErr != nil {
			return membersErr
		}
		// Waiting helps only a learner.
		learner := false
		for _, m := range members.Nodes {
			learner = learner || m.ID == id && !m.Voter && !m.Data
		}
		if !learner {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(promotePause):
		}
	}
}

func (a *app) clusterRemoveCommand() *cobra.Command {
	cmd, _ := a.adminCommand("remove ID", "Remove a node; a leader transfers leadership first",
		`Removes a node. It is refused if the remaining nodes could not form a quorum.
The removed daemon keeps running but takes no part: stop it, and empty its data
directory before you add it again.`,
		cobra.ExactArgs(1), func(ctx context.Context, c *admin.Client, args []string) (string, error) {
			id, err := parseNode(args[0])
			if err != nil {
				return "", err
			}
			return fmt.Sprintf("node %d was removed", id), c.Remove(ctx, id)
		})
	return cmd
}

func (a *app) clusterTransferCommand() *cobra.Command {
	cmd, _ := a.adminCommand("transfer [ID]", "Transfer leadership to a voter, by default the most up-to-date one", "", cobra.MaximumNArgs(1),
		func(ctx context.Context, c *admin.Client, args []string) (string, error) {
			var id uint64
			if len(args) == 1 {
				var err error
				if id, err = parseNode(args[0]); err != nil {
					return "", err
				}
			}
			return "leadership was transferred", c.Transfer(ctx, id)
		})
	return cmd
}

func (a *app) clusterSnapshotCommand() *cobra.Command {
	cmd, f := a.adminCommand("snapshot", "Make the node at --node take a snapshot and compact its log", "", cobra.NoArgs,
		func(ctx context.Context, c *admin.Client, _ []string) (string, error) {
			return "a snapshot was taken", c.Snapshot(ctx)
		})
	f.timeout = time.Minute
	cmd.Flags().Lookup("timeout").DefValue = f.timeout.String()
	return cmd
}
