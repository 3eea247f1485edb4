package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// FaultsTag is the build tag with which raftstore obeys the hook file before each append to the log.
const FaultsTag = "faults"

func (n *Node) hookFile() string { return filepath.Join(n.Dir, "fault") }

// setHook renames the file into place: the daemon would take a half-written one for a failed append.
func (n *Node) setHook(command string) error {
	draft := n.Dir + ".fault"
	if err := os.WriteFile(draft, []byte(command), 0o644); err != nil {
		return err
	}
	return os.Rename(draft, n.hookFile())
}

// DelayAppends makes each append of each node wait from now on. The daemons need [FaultsTag].
func (c *Cluster) DelayAppends(d time.Duration) (err error) {
	for _, n := range c.Nodes {
		err = errors.Join(err, n.setHook("slow "+d.String()))
	}
	return err
}

// hook has the nodes obey a command for a while.
func hook(ctx context.Context, command string, nodes ...*Node) error {
	for _, n := range nodes {
		if err := n.setHook(command); err != nil {
			return err
		}
		defer os.Remove(n.hookFile())
	}
	Pause(ctx, 2*briefly)
	return nil
}

func failSync(ctx context.Context, in *incident) error {
	n := in.leader
	if err := n.setHook("fail"); err != nil {
		return err
	}
	if err := errors.Join(in.exits(ctx, n, "cannot write the log"), os.Remove(n.hookFile())); err != nil {
		return err
	}
	return in.rejoin(ctx, n)
}

// fillDisk limits the size of the leader's files, which needs no privilege. A test of raftstore fills a real file system.
func fillDisk(ctx context.Context, in *incident) error {
	const limit = 16 << 10 // writes beyond it fail, also within a file that is larger already
	n := in.leader
	if err := unix.Prlimit(n.Daemon().Pid(), unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: limit, Max: limit}, nil); err != nil {
		return err
	}
	if err := in.exits(ctx, n, "file too large"); err != nil {
		return err
	}
	return in.rejoin(ctx, n)
}

// exits requires that a node exits with status 1 and gives the reason, and that the others serve.
func (in *incident) exits(ctx context.Context, n *Node, reason string) error {
	select {
	case <-n.Daemon().Done():
	case <-time.After(recoveryTimeout):
		return fmt.Errorf("node %d does not exit", n.ID)
	case <-ctx.Done():
		return ctx.Err()
	}
	if status, last := fmt.Sprint(n.Daemon().Err()), n.Log.Tail(3); status != "exit status 1" || !strings.Contains(last, reason) {
		return fmt.Errorf("node %d must exit with status 1 and %q; it ended with %s and\n%s", n.ID, reason, status, last)
	}
	return in.served(ctx)
}

func (in *incident) rejoin(ctx context.Context, n *Node) error {
	if err := n.Start(ctx); err != nil {
		return err
	}
	return in.CatchUp(ctx, n)
}

// Backup stops the node and copies its data directory.
func (n *Node) Backup() error {
	if err := n.Stop(); err != nil {
		return err
	}
	return os.CopyFS(n.Dir+".backup", os.DirFS(n.Dir))
}

// Restore replaces the data directory with the copy that Backup made. The node must not run.
func (n *Node) Restore() error {
	return errors.Join(os.RemoveAll(n.Dir), os.Rename(n.Dir+".backup", n.Dir))
}

// damageAndRestore requires that a follower refuses a damaged log, and catches up from an old copy of its directory.
func damageAndRestore(ctx context.Context, in *incident) error {
	const refusal = "the log is damaged"
	n := in.followers[0]
	if err := n.Backup(); err != nil {
		return err
	}
	if err := in.rejoin(ctx, n); err != nil {
		return err
	}
	in.kill(n)
	if err := damageLog(filepath.Join(n.Dir, "raft", "0", "segments")); err != nil {
		return err
	}
	if err := n.Start(ctx); err == nil || !strings.Contains(err.Error(), refusal) {
		return errors.Join(fmt.Errorf("node %d must refuse to start with %q", n.ID, refusal), err)
	}
	if err := errors.Join(in.served(ctx), n.Restore()); err != nil {
		return err
	}
	if err := in.rejoin(ctx, n); err != nil {
		return err
	}
	leader, err := in.Leader(ctx)
	if err != nil {
		return err
	}
	return in.killAndRestart(ctx, leader) // the next majority needs the restored node
}

// damageLog flips a bit in the middle of what the oldest segment holds.
func damageLog(dir string) error {
	segments, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if len(segments) == 0 {
		return errors.Join(errors.New("the log has no segment to damage"), err)
	}
	b, err := os.ReadFile(segments[0])
	if err != nil {
		return err
	}
	b[len(bytes.TrimRight(b, "\x00"))/2] ^= 0x40
	return os.WriteFile(segments[0], b, 0o600)
}

// loseDirectory lets one follower miss commits, wipes the other one, and keeps the leader down for a while. The two followers
// lack acknowledged commits and must not elect a leader.
func loseDirectory(ctx context.Context, in *incident) error {
	behind, wiped := in.followers[0], in.followers[1]
	in.kill(behind)
	Pause(ctx, briefly)
	in.kill(in.leader, wiped)
	if err := os.RemoveAll(wiped.Dir); err != nil {
		return err
	}
	started := make(chan error, 1)
	go func() { started <- in.Start(ctx, behind, wiped) }()
	Pause(ctx, 2*briefly)
	if err := errors.Join(in.leader.Start(ctx), <-started); err != nil {
		return err
	}
	if err := in.served(ctx); err != nil {
		return err
	}
	return in.Replace(ctx, wiped) // until then it has no vote, and the next fault would leave no quorum
}
