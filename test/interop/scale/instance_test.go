package scale

import (
	_ "embed"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/jvm"
)

//go:embed testdata/kafka-streams-3.9.xml
var streams39 []byte

// program returns Shop with the application's release of Kafka Streams.
func (a *application) program() jvm.Program {
	program := jvm.Compile(a.T, "test/interop/scale/testdata/Shop.java", "test/interop/drivers/java/Streams.java").With(jvm.LogAsInTestdata, "-Xms96m", "-Xverify:none")
	if a.client != classic39 {
		return program
	}
	libs, err := realkafka.InstallMaven(a.T.Context(), "kafka-streams-3.9", streams39)
	require.NoError(a.T, err)
	return program.WithLibs(libs)
}

// An instance is a process of an application.
type instance struct {
	jvm.Instance
	app    *application
	number int // also the port by which other instances know it; nothing listens there
}

// start starts an instance, which finds the disk that an earlier one of its number has left. In settings, {n} is that number.
func (a *application) start(number int) *instance {
	a.T.Helper()
	args := []string{a.topology.name, "application.id=" + a.id}
	for _, setting := range a.settings {
		args = append(args, strings.ReplaceAll(setting, "{n}", fmt.Sprint(number)))
	}
	i := &instance{a.program().Run(a.T, jvm.Options{Disk: a.disk(number), Patience: *patience}, args...), a, number}
	a.instances[number] = i
	return i
}

func (a *application) disk(number int) string { return filepath.Join(a.dir, a.id, fmt.Sprint(number)) }

func (i *instance) String() string { return fmt.Sprint(i.app.id, "-", i.number) }

func (i *instance) failed() bool { return strings.HasSuffix(i.AskList("state")[0], "ERROR") }

// stop ends the instance as an operator does.
func (i *instance) stop() {
	require.NoError(i.app.T, i.StopWithin(*patience))
	delete(i.app.instances, i.number)
}

func (i *instance) kill() {
	i.Kill()
	delete(i.app.instances, i.number)
}

// rebalances returns how often the instance has logged the beginning of a rebalance.
func (i *instance) rebalances() int {
	log := i.Log()
	require.Contains(i.app.T, log, " to REBALANCING")
	return strings.Count(log, " to REBALANCING")
}
