package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
)

// streamsLimit bounds the life of one application.
const streamsLimit = 5 * time.Minute

// streamsSpec says what an application of clients/Instances.java reads and does.
type streamsSpec struct {
	addr, topic, id string
	threads         int // of each instance
	work            time.Duration
	state           streamsState
}

// streamsState names the store of an application that gets the made-up entries; "" for one without state.
type streamsState string

const (
	inStore  streamsState = "store"
	inBuffer streamsState = "buffer-store" // of a suppress() behind the store
)

// streamsApp is a running clients/Instances.java.
type streamsApp struct {
	in      io.Writer
	answers *bufio.Scanner
	log     string
}

// withStreamsApp runs an application, without instances at first, while f does.
func (e *env) withStreamsApp(ctx context.Context, s streamsSpec, f func(*streamsApp) error) error {
	ctx, cancel := context.WithTimeout(ctx, streamsLimit)
	defer cancel()
	root, errRoot := realkafka.RepoDir()
	jars, errJars := realkafka.Install(ctx)
	dir, err := os.MkdirTemp(e.dir, "streams-")
	if err := errors.Join(errRoot, errJars, err); err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return err
	}
	defer log.Close()
	heap := "-Xmx512m"
	if s.state == inBuffer { // it is on the heap, and twice during a warm-up
		heap = "-Xmx3g"
	}
	cmd := exec.CommandContext(ctx, "java", heap, "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Djava.io.tmpdir="+dir, "-cp", jars+"/*",
		filepath.Join(root, "test", "bench", "clients", "Instances.java"),
		s.addr, s.topic, s.id, dir, strconv.Itoa(s.threads), fmt.Sprint(s.work.Milliseconds()), string(s.state))
	cmd.Stderr = log
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	if err := errors.Join(errIn, errOut); err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	defer func() {
		cancel()
		_ = cmd.Wait() // it has just been killed
	}()
	return f(&streamsApp{in, bufio.NewScanner(out), log.Name()})
}

// ask sends a line and reads the figures of its answer.
func (a *streamsApp) ask(line string, figures ...any) error {
	if _, err := fmt.Fprintln(a.in, line); err != nil {
		return err
	}
	for a.answers.Scan() {
		if answer, ok := strings.CutPrefix(a.answers.Text(), "answer "); ok {
			_, err := fmt.Sscan(answer, figures...)
			return err
		}
	}
	log, _ := os.ReadFile(a.log)
	return fmt.Errorf("the application has ended, or did not answer %q within %v: %s", line, streamsLimit, log[max(0, len(log)-2000):])
}

// An addition is what happened while an instance was added, in seconds.
type addition struct{ took, longestPause, restoring float64 }

// add starts an instance and waits until it processes so many tasks. It restores at most restoreRate records a second, unless that is 0.
func (a *streamsApp) add(tasks, restoreRate int) (r addition, err error) {
	err = a.ask(fmt.Sprintf("add %d %d", tasks, restoreRate), &r.took, &r.longestPause, &r.restoring)
	return r, err
}

// rates returns the records a second that are processed in a few periods from now on.
func (a *streamsApp) rates(e *env) (spread, error) {
	rates := make(spread, e.rounds(3))
	for i := range rates {
		if err := a.ask(fmt.Sprint("rate ", e.seconds(5).Milliseconds()), &rates[i]); err != nil {
			return nil, err
		}
	}
	return rates, nil
}

// resumed waits until so many tasks work, and returns in seconds how long the last of them had to wait.
func (a *streamsApp) resumed(tasks int) (pause float64, err error) {
	err = a.ask(fmt.Sprint("resumed ", tasks), &pause)
	return pause, err
}
