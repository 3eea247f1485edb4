package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coordinatord/coordinatord/internal/daemon"
	"github.com/coordinatord/coordinatord/raftstore"
)

// recoverFlags are the flags of cluster recover.
type recoverFlags struct {
	dir        string
	voters     []daemon.Peer
	acceptLoss bool
	voteless   bool
}

func (a *app) clusterRecoverCommand() *cobra.Command {
	var f recoverFlags
	cmd := &cobra.Command{
		Use:   "recover --data-dir DIR [--voters ID@host:port --accept-data-loss]",
		Short: "Last resort: recover from one node after the quorum is lost for good",
		Long: `Replaces the set of voters in the data directory of a stopped node. Use it only
when the cluster has lost its quorum for good: acknowledged entries that this
directory lacks are lost.

 1. Stop all remaining nodes. Run the command on each without
    --accept-data-loss, which changes nothing. Choose the directory with the
    highest term and, among those, the highest index.
 2. Make sure that the other old directories are never used again: their
    daemons could form a second cluster.
 3. Run it with --accept-data-loss and with --voters naming that one node.
    Start the node, and let new nodes with empty directories join it.`,
		Args: cobra.NoArgs,
		RunE: a.body(func(*cobra.Command, []string) error { return a.recover(&f) }),
	}
	fs := cmd.Flags()
	fs.StringVar(&f.dir, "data-dir", "", "the stopped daemon's data directory")
	fs.Var(&peersValue{&f.voters}, "voters", "the new voters: id@host:port,... (peer ports); usually this node alone")
	fs.BoolVar(&f.acceptLoss, "accept-data-loss", false, "make the change; acknowledged entries that this directory lacks are lost")
	fs.BoolVar(&f.voteless, "without-vote", false, "also accept a directory whose node has no vote, which may lack even more entries")
	for _, name := range []string{"voters", "accept-data-loss", "without-vote"} {
		_ = fs.SetAnnotation(name, commandLineOnly, []string{"yes"})
	}
	return cmd
}

func (a *app) recover(f *recoverFlags) error {
	switch {
	case f.dir == "":
		return usagef("--data-dir: the directory to recover from is required")
	case f.acceptLoss && len(f.voters) == 0:
		return usagef("--voters: the new voters are required, such as --voters 1@host:9190")
	case !f.acceptLoss && len(f.voters) > 0:
		return usagef("--voters needs --accept-data-loss")
	}
	peers := make([]raftstore.Peer, len(f.voters))
	for i, p := range f.voters {
		peers[i] = raftstore.Peer{ID: p.ID, Addr: p.Addr}
	}
	found, err := raftstore.Recover(raftstore.Recovery{Dir: f.dir, Voters: peers, Apply: f.acceptLoss, Voteless: f.voteless || !f.acceptLoss})
	if err != nil {
		return raftstore.Sentence(err)
	}
	vote := ""
	if found.Voteless {
		vote = "\nTHIS NODE HAS NO VOTE: it started with an empty directory in an existing cluster, and may lack more entries than other nodes"
	}
	if _, err := fmt.Fprintf(a.stdout, "node %d, last entry: term %d, index %d\nmembers so far: %s%s\n",
		found.NodeID, found.Term, found.Index, printable(found.Members), vote); err != nil {
		return err
	}
	if _, err := fmt.Fprint(a.stdout, laneNumberWarning(f.dir)); err != nil {
		return err
	}
	if !f.acceptLoss {
		_, err := fmt.Fprintln(a.stdout, "nothing was changed; to recover, add --voters and --accept-data-loss")
		return err
	}
	_, err = fmt.Fprintf(a.stdout, `THE CLUSTER CONTINUES FROM THIS DIRECTORY ALONE: entries that it lacks are lost.
voters from now on: %s
NEVER USE THE OTHER OLD DIRECTORIES AGAIN: their daemons could form a second cluster.
Start this node, then new ones with empty directories and --join.
`, (&peersValue{&f.voters}).String())
	return err
}

// laneNumberWarning is printed for every directory: lanes may have been switched on after a backup was taken.
func laneNumberWarning(dir string) string {
	var text strings.Builder
	text.WriteString(`If groups have had lanes: a lane number that this directory lacks may go to another lane if it ends in 75 to 99, or is from v0.3.0.
Applications must drop the offsets that they store under such numbers, or they skip records. Restart clients that consume and produce one topic.
`)
	var stored inspection
	r, err := raftstore.OpenReader(dir)
	if err == nil {
		err = errors.Join(stored.readState(r, &inspectFlags{}), r.Close())
	}
	if err != nil {
		fmt.Fprintf(&text, "cannot list the lane numbers: %v\n", err)
	}
	for i := range stored.LaneTables {
		t := &stored.LaneTables[i]
		if n := len(slices.DeleteFunc(t.Lanes, func(l inspectLane) bool { return l.Fixed })); n > 0 {
			fmt.Fprintf(&text, "topic %s has %d lane numbers that are not fixed, and may have had more; inspect lists those that stay valid\n", printable(t.Topic), n)
		}
	}
	return text.String()
}
