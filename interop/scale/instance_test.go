package scale

import (
	"context"
	_ "embed"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/test/realkafka"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/interop/suite"
	"github.com/coordinatord/coordinatord/interop/testbed"
)

//go:embed testdata/kafka-streams-3.9.xml
var streams39 []byte

var compile = sync.OnceValues(func() ([]string, error) {
	libs, err := realkafka.Install(context.Background())
	if err != nil {
		return nil, err
	}
	return suite.JavaWith(context.Background(), libs, "interop/scale/testdata/Shop.java", "interop/drivers/java/Streams.java")
})

// javaArgs returns the arguments of java that run Shop with the application's release of Kafka Streams.
func (a *application) javaArgs() []string {
	program, err := compile()
	require.NoError(a.T, err)
	args := slices.Clone(program[1:])
	if a.client == classic39 {
		libs, err := realkafka.InstallMaven(a.T.Context(), "kafka-streams-3.9", streams39)
		require.NoError(a.T, err)
		path := slices.Index(args, "-cp") + 1
		args[path] = filepath.SplitList(args[path])[0] + ":" + libs + "/*"
	}
	return args
}

// An instance is a process of an application.
type instance struct {
	*testbed.Process
	app       *application
	number    int // also the port by which other instances know it; nothing listens there
	questions io.Writer
	answers   chan string
}

// start starts an instance, which finds the disk that an earlier one of its number has left. In settings, {n} is that number.
func (a *application) start(number int) *instance {
	a.T.Helper()
	require.NoError(a.T, os.MkdirAll(a.disk(number), 0o755))
	jvm := []string{"-Djava.io.tmpdir=" + a.disk(number), "-Dlog4j2.configurationFile=testdata/log4j2.properties", "-Xms96m", "-Xverify:none"}
	args := slices.Concat(jvm, a.javaArgs(), []string{a.topology.name, "application.id=" + a.id})
	for _, setting := range a.settings {
		args = append(args, strings.ReplaceAll(setting, "{n}", fmt.Sprint(number)))
	}
	i := &instance{app: a, number: number, answers: make(chan string, 1)}
	cmd := exec.Command("java", args...)
	cmd.Stderr = a.logFile(i.String())
	cmd.Stdout = testbed.Lines(func(line []byte) {
		if answer, ok := strings.CutPrefix(string(line), "answer "); ok {
			i.answers <- answer
		}
	})
	var err error
	i.questions, err = cmd.StdinPipe()
	require.NoError(a.T, err)
	i.Process = testbed.StartProcess(a.T, i.String(), cmd)
	a.instances[number] = i
	return i
}

func (a *application) disk(number int) string { return filepath.Join(a.dir, a.id, fmt.Sprint(number)) }

func (i *instance) String() string { return fmt.Sprint(i.app.id, "-", i.number) }

// ask returns the words of the answer to a question of Streams.java.
func (i *instance) ask(question ...string) []string {
	t := i.app.T
	t.Helper()
	fmt.Fprintln(i.questions, strings.Join(question, " "))
	select {
	case answer := <-i.answers:
		return strings.Fields(answer)
	case <-i.Done():
		t.Fatalf("the instance %s has ended: %v", i, i.Err())
	case <-time.After(*patience):
		t.Fatalf("the instance %s does not answer %q", i, question)
	}
	return nil
}

func (i *instance) failed() bool { return strings.HasSuffix(i.ask("state")[0], "ERROR") }

// stop ends the instance as an operator does.
func (i *instance) stop() {
	ctx, cancel := context.WithTimeout(i.app.T.Context(), *patience)
	defer cancel()
	require.NoError(i.app.T, i.Stop(ctx))
	delete(i.app.instances, i.number)
}

func (i *instance) kill() {
	i.Kill()
	delete(i.app.instances, i.number)
}

// rebalances returns how often the instance has logged the beginning of a rebalance.
func (i *instance) rebalances() int {
	log, err := os.ReadFile(i.app.logFile(i.String()).Name())
	require.NoError(i.app.T, err)
	require.Contains(i.app.T, string(log), " to REBALANCING")
	return strings.Count(string(log), " to REBALANCING")
}
