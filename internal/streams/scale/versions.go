package scale

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// VersionsConfig is read like [Config], and adds [Status.Versions].
const VersionsConfig = Config + ".versions"

// OldestVersion is the oldest Kafka Streams with which scalings are tested.
const OldestVersion = "3.9"

// A Sighting is the version that a member of a classic application has stated to a daemon.
type Sighting struct {
	ClientID string `json:"client_id"`
	Version  string `json:"version"`
	At       int64  `json:"at"` // Unix milliseconds
}

// Old reports whether it is below [OldestVersion]. Confluent's builds, such as 7.9.0-ccs, have their own numbers, and 7.9 is 3.9.
func (s Sighting) Old() bool {
	version := numbers(s.Version)
	if version != nil && (strings.HasSuffix(s.Version, "-ccs") || strings.HasSuffix(s.Version, "-ce")) {
		version[0] -= 4
	}
	return version != nil && slices.Compare(version, numbers(OldestVersion)) < 0
}

// numbers returns the major and the minor version; nil if there are none, as in "unknown".
func numbers(version string) []int {
	major, rest, _ := strings.Cut(version, ".")
	minor, _, _ := strings.Cut(rest, ".")
	a, errA := strconv.Atoi(major)
	b, errB := strconv.Atoi(minor)
	if errA != nil || errB != nil {
		return nil
	}
	return []int{a, b}
}

// Present returns the last sighting of each member. Without members it returns the last of all, which is of the release that has stopped.
func Present(all []Sighting, members []string) (present []Sighting) {
	newestFirst := slices.SortedFunc(slices.Values(all), func(a, b Sighting) int { return cmp.Compare(b.At, a.At) })
	if len(members) == 0 {
		return newestFirst[:min(1, len(all))]
	}
	for _, id := range members {
		if i := slices.IndexFunc(newestFirst, func(s Sighting) bool { return s.ClientID == id }); i >= 0 {
			present = append(present, newestFirst[i])
		}
	}
	return present
}
