package service

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhichBacklogsPredateAHeader(t *testing.T) {
	with, without := func(n int) string { return strings.Repeat("h", n) }, func(n int) string { return strings.Repeat("-", n) }
	for records, want := range map[string]bool{
		"":                                     false,
		with(1000):                             false,
		without(1000):                          false,
		"-h":                                   false,
		strings.Repeat("-h", 500):              false,
		strings.Repeat("-"+with(99), 10):       false,
		without(1000) + with(2):                true,
		without(2) + with(500):                 true,
		strings.Repeat("-hh", 100) + with(100): true, // a rolling deploy of the producers
	} {
		pending := make(pendingRecords)
		for offset, r := range records {
			pending[int64(offset)] = r == '-'
		}
		_, predates := pending.predatesHeader()
		require.Equal(t, want, predates, records)
	}
}
