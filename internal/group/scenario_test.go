package group_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// TestScenarios plays the scripts in testdata. A block "run" is a list of commands, one a line; each test of a script
// begins with a block "new", whose settings are Kafka's defaults unless given.
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			var w script
			datadriven.RunTest(t, file, func(t *testing.T, d *datadriven.TestData) string {
				switch d.Cmd {
				case "new":
					w = script{grouptest.NewWorld(t, configOf(t, d))}
					w.TakeEffects(w.Leader.Lead(w.Now))
				case "run":
					w.T = t
					for line := range strings.Lines(d.Input) {
						if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
							w.command(line)
						}
					}
				default:
					t.Fatalf("%s: unknown block %q", d.Pos, d.Cmd)
				}
				out := w.Out.String()
				w.Out.Reset()
				return out
			})
		})
	}
}

// TestEveryNamedBehaviourHasAScenario demands that the scripts name each behaviour of the list in testdata/behaviours.
func TestEveryNamedBehaviourHasAScenario(t *testing.T) {
	list, err := os.ReadFile("testdata/behaviours")
	require.NoError(t, err)
	files, err := filepath.Glob("testdata/*.txt")
	require.NoError(t, err)
	var scripts strings.Builder
	for _, file := range files {
		b, err := os.ReadFile(file)
		require.NoError(t, err)
		scripts.Write(b)
	}
	all := scripts.String()
	for name := range strings.FieldsSeq(string(list)) {
		require.Contains(t, all, "# "+name+"\n", "no scenario is named %s", name)
	}
}

func configOf(t *testing.T, d *datadriven.TestData) group.Config {
	cfg := group.DefaultConfig()
	cfg.InitialRebalanceDelay = 0
	for _, a := range d.CmdArgs {
		v := a.Vals[0]
		duration := func() time.Duration {
			x, err := time.ParseDuration(v)
			require.NoError(t, err)
			return x
		}
		switch a.Key {
		case "delay":
			cfg.InitialRebalanceDelay = duration()
		case "retention":
			cfg.OffsetsRetention = duration()
		case "check":
			cfg.RetentionCheckInterval = duration()
		case "max-size":
			n, err := strconv.Atoi(v)
			require.NoError(t, err)
			cfg.MaxSize = n
		case "metadata-max":
			n, err := strconv.Atoi(v)
			require.NoError(t, err)
			cfg.OffsetMetadataMaxBytes = n
		default:
			t.Fatalf("unknown setting %s", a.Key)
		}
	}
	return cfg
}

// args are the words of a command: those with an equals sign by name, the others in order.
type args struct {
	t     testing.TB
	words []string
	named map[string]string
}

func parse(t testing.TB, line string) args {
	a := args{t: t, named: make(map[string]string)}
	for word := range strings.FieldsSeq(line) {
		if k, v, ok := strings.Cut(word, "="); ok {
			a.named[k] = v
		} else {
			a.words = append(a.words, word)
		}
	}
	return a
}

func (a args) text(key, otherwise string) string {
	if v, ok := a.named[key]; ok {
		return v
	}
	return otherwise
}

func (a args) number(key string, otherwise int) int {
	v, ok := a.named[key]
	if !ok {
		return otherwise
	}
	n, err := strconv.Atoi(v)
	require.NoError(a.t, err)
	return n
}

func (a args) duration(key string, otherwise time.Duration) time.Duration {
	v, ok := a.named[key]
	if !ok {
		return otherwise
	}
	d, err := time.ParseDuration(v)
	require.NoError(a.t, err)
	return d
}

func (a args) optional(key string) *string {
	if v, ok := a.named[key]; ok {
		return &v
	}
	return nil
}

func (a args) list(key string) []string {
	if a.named[key] == "" {
		return nil
	}
	return strings.Split(a.named[key], ",")
}

func (a args) word(i int) string {
	require.Greater(a.t, len(a.words), i, "too few words")
	return a.words[i]
}
