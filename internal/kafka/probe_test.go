package kafka

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestContactIsTheLatestRunOfProbes(t *testing.T) {
	zero, silent := time.Now(), errors.New("silent")
	at := func(ms int) time.Time { return zero.Add(time.Duration(ms) * time.Millisecond) }
	var c Contact
	for _, step := range []struct {
		name         string
		began, ended int
		err          error
		from, probes int
	}{
		{"the first answer", 0, 10, nil, 0, 1},
		{"a prompt answer", 500, 1400, nil, 0, 2},
		{"a late answer is no proof", 1900, 3400, nil, 3400, 0},
		{"after it", 3900, 3910, nil, 3900, 1},
		{"this process was held up", 9000, 9010, nil, 9000, 1},
		{"a failure", 9500, 11500, silent, 9500, 1},
		{"another, after a long pause", 20000, 22000, silent, 9500, 2},
		{"an answer", 22500, 22510, nil, 22500, 1},
		{"a pause that is too short to hide an outage", 24400, 24410, nil, 22500, 2},
		{"a pause in which a probe could have timed out", 26500, 26510, nil, 26500, 1},
	} {
		c = c.note(at(step.began), at(step.ended), step.err)
		require.Equal(t, Contact{Err: step.err, From: at(step.from), To: at(step.ended), Probes: step.probes, Failed: c.Failed}, c, step.name)
	}
	require.Equal(t, at(22000), c.Failed)
}
