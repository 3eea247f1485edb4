package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/keyrange"
)

func TestKeysUsageErrors(t *testing.T) {
	nobody := "--bootstrap=" + closedAddress(t)
	for command, says := range map[string]string{
		"keys retry --all":                         "--group is required",
		"keys skip g --all":                        "name a key",
		"keys park g --key a --offset 1":           "only one of them",
		"keys park g --offset 1":                   "needs --partition",
		"keys skip g --partition 0 --offset -1":    "not be negative",
		"keys park g --key-hex xy":                 "--key-hex",
		"keys retry g --slot 123456789":            "--slot",
		"keys retry g --all --topic t":             "every key",
		"keys skip g --key a --to=":                "name is empty",
		"keys skip g --key a --all --with-earlier": "mutually exclusive",
		"lanes enable g --park-after 1ms":          "--park-after",
	} {
		r := runCommand(t, nil, append(strings.Fields(command), nobody)...)
		require.Equal(t, exitUsage, r.code, command)
		require.Contains(t, r.stderr, says, command)
	}
}

// twinKeys returns two keys of one slot.
func twinKeys() (a, b []byte) {
	seen := map[uint32][]byte{}
	for i := 0; ; i++ {
		key := fmt.Append(nil, i)
		if other := seen[keyrange.Slot(key, 0)]; other != nil {
			return other, key
		}
		seen[keyrange.Slot(key, 0)] = key
	}
}

func TestSkipDropsOnlyNamedRecords(t *testing.T) {
	key, twin := twinKeys()
	keys := map[rune][]byte{'k': key, 't': twin, '.': []byte("other")}
	for _, c := range []struct {
		log  string
		skip skip
		want string
	}{
		{".k.k", skip{offset: -1}, "the record at offset 1"},
		{".kt", skip{offset: 1}, "the record at offset 1"},
		{".k.k", skip{offset: 1, all: true}, "2 records, at the offsets 1 to 3"},
		{"k.kk", skip{offset: 2, withEarlier: true}, "2 records, at the offsets 0 to 2"},
		{"k.kk", skip{offset: 2}, "1 delivered up to 0, then the record at offset 2"},
		{"kt.k", skip{offset: 3}, "2 delivered up to 1, then the record at offset 3"},
		{"kt.k", skip{offset: 3, withEarlier: true}, ".*shares the slot.*"},
		{"k..k", skip{offset: 2}, "the record at offset 2 does not wait.*"},
		{"k..", skip{offset: 2}, "the record at offset 2 does not wait.*"},
		{"k..k", skip{offset: 2, withEarlier: true}, "the record at offset 2 does not wait.*"},
		{"k..", skip{offset: 2, withEarlier: true}, "the record at offset 2 does not wait.*"},
		{"tk", skip{offset: -1}, ".*shares the slot.*"},
		{"ktk", skip{offset: -1, all: true}, ".*shares the slot.*"},
		{"..", skip{offset: -1, all: true}, "no record of the key waits.*"},
	} {
		s := c.skip
		s.namedKey = &namedKey{key: key, slot: keyrange.Slot(key, 0)}
		err := s.choose(func(yield func(*kgo.Record, error) bool) {
			for offset, letter := range c.log {
				if !yield(&kgo.Record{Offset: int64(offset), Key: keys[letter]}, nil) {
					return
				}
			}
		})
		got := s.chosen()
		if s.earlier > 0 {
			got = fmt.Sprintf("%d delivered up to %d, then %s", s.earlier, s.lastEarlier, got)
		}
		if err != nil {
			got = err.Error()
		}
		require.Regexp(t, "^"+c.want+"(,|$)", got, "%+v", c)
	}
}

func TestKeysStayText(t *testing.T) {
	for key, want := range map[string]string{
		"null": `"null"`, "注文 7": `"注文 7"`, "a\tb\n": "hex:6109620a", "\u202e": "hex:e280ae",
		strings.Repeat("é", 99): `"` + strings.Repeat("é", maxShownKey) + `"...`,
	} {
		require.Equal(t, want, quotedKey([]byte(key)))
	}
}

func TestDescribeNamesAStallAndASuspect(t *testing.T) {
	g := httpapi.Group{Group: "it's $HOME", Stalls: []laneconfig.Stall{{Topic: "t", Partition: 2, Offset: 7, Seconds: 61, Uncommitted: true}}}
	text := func() string { return stuckKeysText(overview{Group: &g}) }
	require.Regexp(t, `^possibly stalled: t/2 has had no commit for 1m1s; its consumer begins at offset 7 or later\n`, text())
	require.NotContains(t, text(), "reset-offsets", "that could replay the topic's history")
	g.Stalls[0].Uncommitted = false
	require.Regexp(t, `(?s)^stalled: t/2 at offset 7, for 1m1s\n.*lanes enable.*keys park.*--park-after 1m\n$`, text())
	require.Contains(t, text(), `keys park --group 'it'\''s $HOME' --topic t --partition PARTITION `)
	g.Lanes = &laneconfig.Group{Mode: "no-merge", Force: true}
	require.Contains(t, text(), "--park-after 1m\n")
	g.Lanes.ParkAfter = lane.MinParkAfter
	g.Lanes.Probe = &lane.Probe{Failures: 2, Suspect: &lane.Suspect{Topic: "t", Partition: 2, Offset: 9}}
	require.Regexp(t, `OFFSET\nprobe: .*2 failed trials\nsuspect: t/2 at offset 9\n`, text())
}
