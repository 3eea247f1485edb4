package scale

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// onPlainKafka returns the results of at least so many rounds, from an application that never meets a daemon. Rows share them, and
// .cache keeps them until Kafka, the application or its input changes.
func (r *row) onPlainKafka(rounds int) [][]result {
	top := r.topology
	top.mu.Lock()
	defer top.mu.Unlock()
	for len(top.reference) < rounds {
		size := max(2*len(top.reference), 400)
		stamp := realkafka.Version
		for _, source := range []string{"testdata/Shop.java", "load_test.go", "reference_test.go"} {
			text, err := os.ReadFile(source)
			require.NoError(r.T, err)
			stamp += string(text)
		}
		cache, err := realkafka.CacheDir()
		require.NoError(r.T, err)
		file := filepath.Join(cache, "interop", "scale", fmt.Sprint(top.name, "-", size), "results.json")
		require.NoError(r.T, realkafka.Once(r.T.Context(), filepath.Dir(file), stamp, func() error {
			text, _ := json.Marshal(r.runOnPlainKafka(size))
			return os.WriteFile(file, text, 0o644)
		}))
		text, err := os.ReadFile(file)
		require.NoError(r.T, err)
		top.reference = nil // other rows still read the old one
		require.NoError(r.T, json.Unmarshal(text, &top.reference))
	}
	return top.reference
}

func (r *row) runOnPlainKafka(rounds int) [][]result {
	plain := *r
	plain.Bed = r.WithOtherTopic(r.T, testbed.Options{Topic: testbed.Topic{Partitions: partitions}})
	plain.load = newLoad(&plain)
	plain.load.write(plain.Producer(), rounds)
	a := plain.application("reference", classic, "bootstrap.servers="+r.Kafka.Bootstrap(), steady)
	defer a.start(1).Kill()
	reference := make([][]result, rounds)
	for round := range reference {
		for len(reference[round]) < r.topology.results(round)*len(customers) {
			r.Until("the application on plain Kafka has more results", func() error {
				a.requireAlive()
				results := a.output.take()
				for _, result := range results {
					reference[result.Round] = append(reference[result.Round], result)
				}
				return unless(len(results) > 0, "round %d has only %d", round, len(reference[round]))
			})
		}
	}
	return reference
}
