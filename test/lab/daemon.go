package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
)

// Daemon is a running daemon; it does not outlive the calling process.
type Daemon struct {
	*realkafka.Process
	Bootstrap string        // from its BOOTSTRAP line; set by Serving
	Took      time.Duration // from the start of the process to that line; set by Serving

	began  time.Time
	stdout output
}

// output collects standard output.
type output struct {
	mu        sync.Mutex
	text      []byte
	firstLine chan struct{} // closed when the first line is complete
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !slices.Contains(o.text, '\n') && slices.Contains(p, '\n') {
		close(o.firstLine)
	}
	o.text = append(o.text, p...)
	return len(p), nil
}

// StartDaemon starts the binary with args and waits for its BOOTSTRAP line. Its log goes to log.
func StartDaemon(ctx context.Context, bin string, log io.Writer, args ...string) (*Daemon, error) {
	cmd := exec.Command(bin, args...)
	cmd.Stderr = log
	d, err := launch(cmd)
	if err != nil {
		return nil, err
	}
	if err := d.Serving(ctx); err != nil {
		d.Kill()
		return nil, err
	}
	return d, nil
}

func launch(cmd *exec.Cmd) (d *Daemon, err error) {
	d = &Daemon{began: time.Now(), stdout: output{firstLine: make(chan struct{})}}
	cmd.Stdout = &d.stdout
	d.Process, err = realkafka.StartProcess(cmd)
	return d, err
}

// Serving waits for the BOOTSTRAP line. A daemon of a cluster may print it before it knows a leader; see [Node.Ready].
func (d *Daemon) Serving(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	select {
	case <-d.stdout.firstLine:
	case <-d.Done():
	case <-ctx.Done():
		return fmt.Errorf("the daemon was not ready: %w", ctx.Err())
	}
	line, _, _ := strings.Cut(d.Stdout(), "\n")
	addr, ok := strings.CutPrefix(line, "BOOTSTRAP=")
	if !ok {
		return fmt.Errorf("the daemon printed %q instead of its BOOTSTRAP line", line)
	}
	d.Bootstrap, d.Took = addr, time.Since(d.began)
	return nil
}

// Stdout returns the standard output so far.
func (d *Daemon) Stdout() string {
	d.stdout.mu.Lock()
	defer d.stdout.mu.Unlock()
	return string(d.stdout.text)
}

// ExitCode waits for the end of the process and returns its exit code, -1 if a signal ended it.
func (d *Daemon) ExitCode(ctx context.Context) (int, error) {
	select {
	case <-d.Done():
	case <-ctx.Done():
		return 0, fmt.Errorf("the daemon does not exit: %w", ctx.Err())
	}
	if exit, ok := errors.AsType[*exec.ExitError](d.Err()); ok {
		return exit.ExitCode(), nil
	}
	return 0, d.Err()
}

// Stop ends the daemon with SIGTERM. A timeout or an exit status other than 0 is an error.
func (d *Daemon) Stop(timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return errors.Join(d.Process.Stop(ctx), d.Err())
}

// Hang stops the process as SIGSTOP does; Wake lets it go on.
func (d *Daemon) Hang() error { return d.Signal(syscall.SIGSTOP) }

// Wake ends what Hang began.
func (d *Daemon) Wake() error { return d.Signal(syscall.SIGCONT) }

// CPU returns the processor time used so far, in user and system mode together.
func (d *Daemon) CPU() (time.Duration, error) { return CPUOf(d.Pid()) }

// CPUOf is [Daemon.CPU] for any process.
func CPUOf(pid int) (time.Duration, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	// The second field is the name in parentheses, which may hold spaces; utime and stime are the 14th and 15th.
	f := strings.Fields(string(b[strings.LastIndexByte(string(b), ')')+1:]))
	utime, err1 := strconv.ParseInt(f[11], 10, 64)
	stime, err2 := strconv.ParseInt(f[12], 10, 64)
	const ticksPerSecond = 100 // USER_HZ is 100 on every Linux that Go runs on
	return time.Duration(utime+stime) * time.Second / ticksPerSecond, errors.Join(err1, err2)
}

// Resident returns the resident memory in bytes: all of it, and the part of it that is the process's own. The rest is page
// cache, seen through the mappings of the log and of the materialised copy.
func (d *Daemon) Resident() (all, own int64, err error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", d.Pid()))
	if err != nil {
		return 0, 0, err
	}
	for line := range strings.Lines(string(b)) {
		for field, to := range map[string]*int64{"VmRSS:": &all, "RssAnon:": &own} {
			if rest, ok := strings.CutPrefix(line, field); ok {
				kb, err := strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
				if err != nil {
					return 0, 0, err
				}
				*to = kb << 10
			}
		}
	}
	if all == 0 || own == 0 {
		return 0, 0, errors.New("no resident memory in the process status")
	}
	return all, own, nil
}
