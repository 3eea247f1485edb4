package cuts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
)

// Options says what to run.
type Options struct {
	Cuts   int           // the rows take turns until so many cuts are made; 0: one for each row
	Rows   string        // a regular expression for the names of rows; empty: all
	Groups string        // a regular expression for the names of the clients' groups, such as java-view; empty: all
	Target time.Duration // how soon clients must go on after the cut of a daemon; 0: before the heal
	Hold   time.Duration // the least length of a cut; it must outlast the daemons' reaction
	// Binaries are the programs of the first daemons, as during an upgrade. The others are built from the source.
	Binaries []string
	Args     []string // added to each daemon's command line
	Keep     bool     // keep the logs of a run that passes
}

// plan is what the process inside the namespaces is told. All programs are built and installed before, as that needs the network.
type plan struct {
	Options
	Dir     string
	Name    string // of this run; the prefix of its namespaces
	Clients []clientSpec
}

// planVariable names the file with the plan.
const planVariable = "INTEROP_CUTS_PLAN"

// Bounds of a run, on a busy machine.
const (
	startLimit = 10 * time.Minute
	cutLimit   = 5 * time.Minute
)

// IsInside tells whether [Run] has started this process, which must then call [Inside].
func IsInside() bool { return os.Getenv(planVariable) != "" }

// Run makes the cuts and prints the table. It needs root. When it returns, no process and no namespace is left.
func Run(ctx context.Context, o Options) error {
	rows, err := chooseRows(o.Rows, o.Cuts)
	if err != nil {
		return err
	}
	if len(o.Binaries) > hosts {
		return fmt.Errorf("%d binaries are given for %d daemons", len(o.Binaries), hosts)
	}
	if os.Geteuid() != 0 {
		return errors.New("root is needed to create network namespaces and nftables rules")
	}
	for program, debian := range map[string]string{"ip": "iproute2", "nft": "nftables"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("the program %s is missing (Debian: apt-get install %s)", program, debian)
		}
	}
	dir, err := os.MkdirTemp("", "cuts-")
	if err != nil {
		return err
	}
	p := &plan{Options: o, Dir: dir, Name: filepath.Base(dir)}
	if err := p.prepare(ctx); err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	err = p.enter(ctx, startLimit+time.Duration(len(rows))*(cutLimit+o.Hold))
	if o.Keep || err != nil && ctx.Err() == nil {
		fmt.Println("logs and data are in", dir)
		return err
	}
	return errors.Join(err, os.RemoveAll(dir))
}

func (p *plan) prepare(ctx context.Context) error {
	groups, err := regexp.Compile(p.Groups)
	if err != nil {
		return fmt.Errorf("the groups: %w", err)
	}
	for i := range p.Binaries {
		if p.Binaries[i], err = filepath.Abs(p.Binaries[i]); err != nil {
			return err
		}
	}
	if len(p.Binaries) < hosts {
		bin, err := lab.Build(ctx, p.Dir)
		if err != nil {
			return err
		}
		for len(p.Binaries) < hosts {
			p.Binaries = append(p.Binaries, bin)
		}
	}
	if p.Clients, err = installClients(ctx, p.Dir); err != nil {
		return err
	}
	if p.Clients = slices.DeleteFunc(p.Clients, func(c clientSpec) bool { return !groups.MatchString(c.group()) }); len(p.Clients) == 0 {
		return fmt.Errorf("no group matches %q", p.Groups)
	}
	return nil
}

// enter runs this program as the first process of new namespaces.
func (p *plan) enter(ctx context.Context, limit time.Duration) error {
	text, err := json.Marshal(p)
	if err != nil {
		return err
	}
	file := filepath.Join(p.Dir, "plan.json")
	if err := os.WriteFile(file, text, 0o644); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(self)
	// JVMs name a file in /tmp after their process id, which is not unique across namespaces.
	cmd.Env = append(os.Environ(), planVariable+"="+file, "JAVA_TOOL_OPTIONS=-XX:-UsePerfData")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID}
	process, err := realkafka.StartProcess(cmd)
	if err != nil {
		return fmt.Errorf("create the namespaces (a container needs CAP_SYS_ADMIN and CAP_NET_ADMIN): %w", err)
	}
	defer process.Kill()
	select {
	case <-process.Done():
		if err := process.Err(); err != nil {
			return fmt.Errorf("the run has failed: %w", err)
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(limit):
		return fmt.Errorf("the run has not ended within %v", limit)
	}
}

// Inside is the run itself. It leaves its processes and namespaces to the kernel, so the caller must exit afterwards.
func Inside(ctx context.Context) error {
	text, err := os.ReadFile(os.Getenv(planVariable))
	if err != nil {
		return err
	}
	r := &rig{}
	if err := json.Unmarshal(text, &r.plan); err != nil {
		return err
	}
	rows, err := chooseRows(r.Rows, r.Cuts)
	if err != nil {
		return err
	}
	ctx, r.fail = context.WithCancelCause(ctx)
	defer r.fail(nil)
	err = r.run(ctx, rows)
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

func (r *rig) run(ctx context.Context, rows []*row) error {
	if err := r.start(ctx); err != nil {
		return err
	}
	var results []*result
	var faults []error
	for i, row := range rows {
		res, err := r.cut(ctx, row)
		if err != nil {
			return fmt.Errorf("cut %d, %s: %w", i+1, row.name, err)
		}
		fmt.Printf("%s cut %2d of %d: %s\n", res.began.Format(time.TimeOnly), i+1, len(rows), res.line(r.clients))
		for _, f := range res.faults(r.clients, r.Target) {
			faults = append(faults, fmt.Errorf("cut %d, %s: %w", i+1, row.name, f))
		}
		results = append(results, res)
	}
	fmt.Print("\n", table(results, r.clients), "\n")
	return errors.Join(r.judge(ctx), errors.Join(faults...))
}
