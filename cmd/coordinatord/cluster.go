package main

import (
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

// clusterFlags say which node is asked.
type clusterFlags struct {
	node    string
	tls     daemon.PeerTLS
	timeout time.Duration
	output  format
}

func (f *clusterFlags) register(cmd *cobra.Command) {
	f.node, f.timeout, f.output = daemon.DefaultConfig().RaftListen, 15*time.Second, formatText
	fs := cmd.Flags()
	fs.StringVar(&f.node, "node", f.node, "--raft-listen of any node of the cluster, host:port")
	fs.StringVar(&f.tls.Cert, "peer-tls-cert", "", "PEM file with a certificate of the nodes' authority, where they use TLS")
	fs.StringVar(&f.tls.Key, "peer-tls-key", "", "PEM file with the certificate's key")
	fs.StringVar(&f.tls.CA, "peer-tls-ca", "", "PEM file with the authority of all nodes' certificates")
	fs.DurationVar(&f.timeout, "timeout", f.timeout, "how long the whole command may take")
}

// client asks the node; the commands open connections as nobody in particular.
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
		Short: "Show and change which daemons form the cluster",
		Long: `Shows and changes which daemons form the cluster. The commands speak to the
--raft-listen of any node, which passes them on to the leader. One change is made at
a time, and one that could leave the cluster without a majority is refused. A node is
added without a vote, and promoted when it has caught up.`,
		Args: cobra.NoArgs,
		RunE: a.body(func(*cobra.Command, []string) error {
			return usagef("cluster needs one of members, add, promote, remove, transfer, snapshot, recover")
		}),
	}
	cmd.AddCommand(
		a.clusterMembersCommand(), a.clusterAddCommand(), a.clusterPromoteCommand(), a.clusterRemoveCommand(),
		a.clusterTransferCommand(), a.clusterSnapshotCommand(), a.clusterRecoverCommand(),
	)
	return cmd
}

// order is a command that asks for one thing and says what was done.
func (a *app) order(use, short, long string, args cobra.PositionalArgs, f func(ctx context.Context, c *admin.Client, args []string) (done string, err error)) (*cobra.Command, *clusterFlags) {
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
				return asked(flags, err)
			}
			_, err = fmt.Fprintln(a.stdout, done)
			return err
		}),
	}
	flags.register(cmd)
	return cmd, flags
}

// asked explains why a node could not be asked; its own refusals are sentences already.
func asked(f *clusterFlags, err error) error {
	for _, own := range []error{admin.ErrRefused, admin.ErrNoLeader, admin.ErrStarting, admin.ErrFailed} {
		if errors.Is(err, own) {
			return errors.New(printable(err.Error()))
		}
	}
	return fmt.Errorf("--node %s: %s (a daemon without --cluster and --join listens to nobody)", f.node, printable(err.Error()))
}

func parseNode(s string) (uint64, error) {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil || n == 0 {
		return 0, usagef("%q is not a node id; it is a number of at least 1", s)
	}
	return n, nil
}

func (a *app) clusterMembersCommand() *cobra.Command {
	f := &clusterFlags{}
	cmd := &cobra.Command{
		Use:   "members",
		Short: "Show the nodes of the cluster as its leader sees them; exit 1 when a voter does not answer it",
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
				return asked(f, err)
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
		role, answers, last, behind := "voter", "yes", fmt.Sprint(n.LastIndex), "0"
		switch {
		case n.ID == m.Leader:
			role = "leader"
		case !n.Voter:
			role = "learner"
		case n.Voteless:
			role = "voter without a vote" // it lost its directory
		}
		if m.Last > n.LastIndex {
			behind = fmt.Sprint(m.Last - n.LastIndex)
		}
		if !n.Alive {
			dead = dead || n.Voter
			answers = "no"
			if n.SilentMs >= 0 {
				answers = "not for " + (time.Duration(n.SilentMs) * time.Millisecond).Round(100*time.Millisecond).String()
			} else {
				last, behind = "", ""
			}
		}
		t.add(n.ID, role, n.Raft, answers, last, behind)
	}
	var err error
	if output == formatJSON {
		err = a.printJSON(m)
	} else if _, err = fmt.Fprintf(a.stdout, "leader %d, term %d\n", m.Leader, m.Term); err == nil {
		err = a.printTable(&t)
	}
	if err == nil && dead {
		return errReported
	}
	return err
}

func (a *app) clusterAddCommand() *cobra.Command {
	cmd, _ := a.order("add ID@host:port", "Add a node without a vote, at the address of its --raft-listen",
		`Adds a node as a learner: it gets everything, but has no vote before it is promoted.
A daemon with that id must be running there, with an empty data directory: start it
with --join, which adds it by itself, or with --cluster of all nodes.`,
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
			return fmt.Sprintf("node %d is a learner; coordinatord cluster promote %d gives it a vote when it has caught up", id, id), c.Add(ctx, id, addr)
		})
	return cmd
}

func (a *app) clusterPromoteCommand() *cobra.Command {
	wait := false
	cmd, _ := a.order("promote ID", "Give a learner that has caught up a vote", "", cobra.ExactArgs(1),
		func(ctx context.Context, c *admin.Client, args []string) (string, error) {
			id, err := parseNode(args[0])
			if err != nil {
				return "", err
			}
			return fmt.Sprintf("node %d is a voter", id), promote(ctx, c, id, wait)
		})
	cmd.Flags().BoolVar(&wait, "wait", false, "ask again until the node has caught up, or --timeout is over")
	_ = cmd.Flags().SetAnnotation("wait", commandLineOnly, []string{"yes"})
	return cmd
}

// promotePause is between two requests for a vote.
const promotePause = 200 * time.Millisecond

func promote(ctx context.Context, c *admin.Client, id uint64, wait bool) error {
	for {
		err := c.Promote(ctx, id)
		if !wait || err == nil || !errors.Is(err, admin.ErrRefused) {
			return err
		}
		members, lookErr := c.Members(ctx)
		if lookErr != nil {
			return lookErr
		}
		// Only a learner can become what is waited for.
		learner := false
		for _, m := range members.Nodes {
			learner = learner || m.ID == id && !m.Voter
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
	cmd, _ := a.order("remove ID", "Remove a node; the leader hands leadership over first",
		`Removes a node. It is refused when those that are left could not form a majority.
The removed daemon goes on running without taking part: stop it, and empty its data
directory before it is added again.`,
		cobra.ExactArgs(1), func(ctx context.Context, c *admin.Client, args []string) (string, error) {
			id, err := parseNode(args[0])
			if err != nil {
				return "", err
			}
			return fmt.Sprintf("node %d is no member any more", id), c.Remove(ctx, id)
		})
	return cmd
}

func (a *app) clusterTransferCommand() *cobra.Command {
	cmd, _ := a.order("transfer [ID]", "Hand leadership to a voter; without an id to the one that has the most of the log", "", cobra.MaximumNArgs(1),
		func(ctx context.Context, c *admin.Client, args []string) (string, error) {
			var id uint64
			if len(args) == 1 {
				var err error
				if id, err = parseNode(args[0]); err != nil {
					return "", err
				}
			}
			return "leadership was handed over", c.Transfer(ctx, id)
		})
	return cmd
}

func (a *app) clusterSnapshotCommand() *cobra.Command {
	cmd, f := a.order("snapshot", "Have the node at --node take a snapshot, and shorten its log behind it", "", cobra.NoArgs,
		func(ctx context.Context, c *admin.Client, _ []string) (string, error) {
			return "a snapshot was taken", c.Snapshot(ctx)
		})
	f.timeout = time.Minute
	cmd.Flags().Lookup("timeout").DefValue = f.timeout.String()
	return cmd
}
