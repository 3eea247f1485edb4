//go:build planted

package linear

import (
	"fmt"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"
)

// TestPlantedFaults: a daemon that breaks a promise is found out.
func TestPlantedFaults(t *testing.T) {
	const rounds = 20 // A fault shows only if it comes at the right moment: a stale read does in about one round of three.
	for _, p := range []struct{ tag, fault string }{
		{"plant_early_ack", "leader killed"},
		{"plant_unconfirmed", "leader stopped again and again"},
		{"plant_wiped", "directory lost"},
	} {
		t.Run(p.tag, func(t *testing.T) {
			c, faults := start(t, "^"+p.fault+"$", p.tag)
			for round := 1; ; round++ {
				if try(t, c, fmt.Sprintf("%s-%d", p.tag, round), faults[0]) == porcupine.Illegal {
					t.Logf("found in round %d", round)
					return
				}
				require.Less(t, round, rounds, "the fault is not found")
			}
		})
	}
}
