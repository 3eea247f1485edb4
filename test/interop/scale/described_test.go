package scale

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The topics of these applications look like those of a count. Only their descriptions show why a scaling would change their results.
func TestEvidenceOfTheDescription(t *testing.T) {
	t.Parallel()
	host := newOrdinaryHost(t)
	for topology, run := range map[string]func(*ordinary){
		"unlogged": func(a *ordinary) {
			a.begins(compactKey)
			a.asks("the store cache has no changelog.*--accept-state-loss cache")
		},
		"scanning": func(a *ordinary) {
			a.starts() // its store is still empty
			a.hasTasks(1)
			a.asks("processors of the application's own.*--per-key KSTREAM-PROCESSVALUES-0000000001")
		},
		"partitioned": func(a *ordinary) {
			a.CreateTopic(a.Topic+"-names", testbed.Topic{})
			a.begins(compactKey)
			a.asks("writes its input " + a.Topic + "-names itself")
		},
		"own-pages": windowsBehindAnOwnTopic,
	} {
		for _, c := range protocols {
			t.Run(topology+"/"+string(c), func(t *testing.T) {
				t.Parallel()
				run(host.application(t, c, topology, 1))
			})
		}
	}
}

// asks requires a refusal, and that the command of a dry run does not answer it for the operator.
func (a *ordinary) asks(reason string, flags ...string) {
	a.T.Helper()
	a.refuses(reason, a.scaleArgs(4, flags...)...)
	out, _ := a.Try(a.scaleArgs(4, append(flags, "--dry-run")...)...)
	printedCommand(a.T, out)
}

// printedCommand returns the arguments that a dry run proposes. None may accept a loss, or vouch for code.
func printedCommand(t *testing.T, out string) string {
	_, rest, found := strings.Cut(out, ":\n  coordinatord ")
	require.True(t, found, out)
	line, _, _ := strings.Cut(rest, "\n")
	require.NotRegexp(t, "--accept-|--per-key|--assume-removed", line)
	return line
}

func windowsBehindAnOwnTopic(a *ordinary) {
	a.CreateTopic(a.Topic+"-names", testbed.Topic{})
	a.begins(compactKey)
	resize := "--input=" + a.Topic + "-names=resize"
	a.asks("windows behind a repartition topic: its records come through "+a.Topic+"-names", resize)
	if a.client == streamsProtocol {
		a.scale(4, resize, "--input="+a.Topic+"=keep", a.described.Flag()) // the file must equal what was sent
		a.hasTasks(1 + 4)
		a.writes(a.Topic, compactKey)
		a.hasResults("2")
	}
}

// The steps of the guide give the description of a running application. That of another one is refused.
func TestEvidenceFromJMX(t *testing.T) {
	t.Parallel()
	a := newOrdinaryHost(t).application(t, classic, "count", 1)
	a.begins(compactKey)
	a.refuses("topology-description.*--topology FILE", a.scaleArgsWithout("--topology")...)
	saved, err := os.ReadFile(a.host.SaveTopology())
	require.NoError(t, err)
	a.note("%s", saved)

	require.NoError(t, os.WriteFile(string(a.described), []byte(strings.ReplaceAll(string(saved), a.Topic, "payments")), 0o600))
	a.refuses("another application or release: it reads payments", a.scaleArgs(2)...)
	require.NoError(t, os.WriteFile(string(a.described), saved, 0o600))
	a.scale(2)
	a.writes(a.Topic, compactKey)
	a.hasResults("2")
}

// Kafka Streams 3.4.0 joins streams wrongly once a thread has two tasks (KAFKA-14862). The daemons remember its version after a stop.
func TestEvidenceOfAnOldVersion(t *testing.T) {
	t.Parallel()
	libs, err := realkafka.InstallMaven(t.Context(), "kafka-streams-3.4", regexp.MustCompile(`>3\.9\.\d+<`).ReplaceAll(streams39, []byte(">3.4.0<")))
	require.NoError(t, err)
	// The verifier would load classes of newer releases, which a count does not use.
	program := ordinaryProgram(t).With("-Xverify:none").WithLibs(libs)
	a := startOrdinaryHost(t, program, testbed.Options{Daemons: 3}).application(t, classic, "count", 1)
	a.begins(compactKey)
	const reason = `Kafka Streams 3\.4\.0.*--accept-old-version`
	a.refuses(reason, a.scaleArgs(2)...)
	a.stops()
	a.refuses(reason, a.scaleArgs(2)...)
	a.scale(2, "--accept-old-version")
}
