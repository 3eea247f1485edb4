package engines

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/numbered"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/suite"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const testdata = "test/interop/engines/testdata/"

// A program is an installed engine. Its processes print a line "record JOB[/INSTANCE] DELIVERY" for each record; see parseDelivery.
//
// A JVM with testdata/Driver.java serves all rows. It reads commands, as lines of an id, a verb and arguments NAME=VALUE with tabs
// between them, and responds with "done ID TEXT" or "failed ID TEXT".
type program struct {
	command []string // starts a process of the engine, with further arguments
	driver  *testbed.Process
	stdin   io.Writer

	mu      sync.Mutex
	ledgers map[string]*numbered.Ledger // by job
	calls   []*call                     // by id
}

// A call is a command of a driver.
type call struct {
	verb string
	done chan struct{}
	text string
	err  error
}

// installJars fetches the jars of testdata/NAME/pom.xml and returns their directory.
func installJars(t *testing.T, name string) string {
	t.Helper()
	project, err := os.ReadFile(filepath.Join("testdata", name, "pom.xml"))
	require.NoError(t, err)
	libs, err := realkafka.InstallMaven(t.Context(), "engines/"+name, project)
	require.NoError(t, err)
	return libs
}

// javaOptions keep temporary files in the test's directory, and open what Flink and Spark need of the JDK.
func javaOptions(t *testing.T) []string {
	options := []string{"-Xmx1g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Djava.io.tmpdir=" + t.TempDir(), "-Dlog4j2.level=warn"}
	for _, name := range []string{"java.lang", "java.lang.invoke", "java.net", "java.nio", "java.util", "java.util.concurrent", "sun.nio.ch"} {
		options = append(options, "--add-opens=java.base/"+name+"=ALL-UNNAMED")
	}
	return options
}

// driverOf returns the start of the driver testdata/class/Class.java.
func driverOf(class string) func(*testing.T) *program {
	return func(t *testing.T) *program {
		name := strings.ToLower(class)
		command, err := suite.JavaWith(t.Context(), installJars(t, name), testdata+name+"/"+class+".java", testdata+"Driver.java")
		require.NoError(t, err)
		cmd, p := exec.Command(command[0], slices.Concat(javaOptions(t), command[slices.Index(command, "-cp"):])...), new(program)
		cmd.Dir, cmd.Stdout = t.TempDir(), testbed.Lines(p.handle)
		cmd.Env = append(os.Environ(), "SPARK_LOCAL_IP=127.0.0.1")
		p.stdin, err = cmd.StdinPipe()
		require.NoError(t, err)
		p.driver = testbed.StartProcess(t, name, cmd)
		return p
	}
}

// classOf returns the start of a program whose rows each run a main class of Kafka Connect's jars.
func classOf(class string) func(*testing.T) *program {
	return func(t *testing.T) *program {
		return &program{command: javaCommand(t, "connect", class)}
	}
}

func javaCommand(t *testing.T, jars, class string) []string {
	return slices.Concat([]string{"java"}, javaOptions(t), []string{"-cp", installJars(t, jars) + "/*", class})
}

// scriptOf returns the start of a program whose rows each run a script of testdata/python.
func scriptOf(name string) func(*testing.T) *program {
	return func(t *testing.T) *program {
		python, err := realkafka.InstallPython(t.Context(), "engines/python", testdata+"python/requirements.txt")
		require.NoError(t, err)
		return &program{command: []string{python, filepath.Join("testdata", "python", name)}}
	}
}

func (p *program) register(r *row) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ledgers == nil {
		p.ledgers = map[string]*numbered.Ledger{}
	}
	p.ledgers[r.job] = r.ledger
}

func (p *program) handle(line []byte) {
	kind, rest, _ := strings.Cut(string(line), " ")
	name, text, _ := strings.Cut(rest, " ")
	p.mu.Lock()
	defer p.mu.Unlock()
	switch id, _ := strconv.Atoi(name); kind {
	case "record":
		job, instance, _ := strings.Cut(name, "/")
		d := parseDelivery(text)
		d.Instance = instance
		p.ledgers[job].Add(d)
	case "failed":
		p.calls[id].err = fmt.Errorf("%s: %s", p.calls[id].verb, text)
		close(p.calls[id].done)
	case "done":
		p.calls[id].text = text
		close(p.calls[id].done)
	}
}

// args returns the arguments that every command and script of a row gets, and further ones.
func (r *row) args(further []string) []string {
	return append([]string{"job=" + r.job, "bootstrap=" + r.Daemons.Bootstrap(), "topic=" + r.input, "dir=" + r.dir}, further...)
}

// send gives the driver a command.
func (r *row) send(verb string, args ...string) *call {
	r.t.Helper()
	p, c := r.program, &call{verb: verb, done: make(chan struct{})}
	p.mu.Lock()
	id := len(p.calls)
	p.calls = append(p.calls, c)
	p.mu.Unlock()
	_, err := fmt.Fprintf(p.stdin, "%d\t%s\t%s\n", id, verb, strings.Join(r.args(args), "\t"))
	require.NoError(r.t, err)
	return c
}

// wait returns the response to a command.
func (r *row) wait(c *call) (string, error) {
	r.t.Helper()
	select {
	case <-c.done:
	case <-r.program.driver.Done():
		require.FailNow(r.t, "the driver has ended")
	case <-time.After(testbed.Patience):
		require.FailNow(r.t, c.verb+" does not end", "%+v", r.ledger.Tally())
	}
	return c.text, c.err
}

// call runs a command that must succeed.
func (r *row) call(verb string, args ...string) string {
	r.t.Helper()
	text, err := r.wait(r.send(verb, args...))
	require.NoError(r.t, err)
	return text
}

// startProcess starts a process of the program, which must not end until the row stops or kills it.
func (r *row) startProcess(args ...string) *process {
	r.t.Helper()
	cmd := exec.Command(r.program.command[0], slices.Concat(r.program.command[1:], args)...)
	if r.program.command[0] != "java" { // which logs there
		cmd.Stdout = testbed.Lines(r.program.handle)
	}
	p := &process{Process: testbed.StartProcess(r.t, r.job, cmd)}
	r.watch(func() error {
		select {
		case <-p.Done():
			if !p.ended.Load() {
				return fmt.Errorf("the process has ended by itself: %w", p.Err())
			}
		default:
		}
		return nil
	})
	return p
}

type process struct {
	*testbed.Process
	ended atomic.Bool // by the row
}

func (r *row) stop(p *process) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), testbed.Patience)
	defer cancel()
	p.ended.Store(true)
	require.NoError(r.t, p.Stop(ctx))
}

func (r *row) kill(p *process) {
	p.ended.Store(true)
	p.Kill()
}
