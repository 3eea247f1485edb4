package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLanesUsageErrors(t *testing.T) {
	for says, args := range map[string][]string{
		"needs one of enable":  {},
		"exactly one GROUP":    {"enable"},
		"expected exactly one": {"disable", "a", "b"},
		"GROUP must be":        {"enable", ""},
		"bytes of UTF-8":       {"enable", "\xff"},
		"1 to 32767 bytes":     {"disable", strings.Repeat("g", 32768)},
		"mutually exclusive":   {"enable", "g", "--merge", "--no-merge"},
		"legal topic name":     {"enable", "g", "--dead-letter-topic", "a b"},
		"--no-merge":           {"disable", "g", "--no-merge"},
	} {
		r := runCommand(t, nil, append([]string{"lanes"}, args...)...)
		require.Equal(t, exitUsage, r.code, says)
		require.Contains(t, r.stderr, says)
	}
}

func TestAGroupOnKafkaIsToldToRollOver(t *testing.T) {
	var r laneReport
	r.Group.Group = "billing"
	r.OnKafka = true
	require.Contains(t, r.text(), "once all its consumers use the daemon's address")
	require.NotContains(t, r.text(), "0 members", "its members are on Kafka")
}
