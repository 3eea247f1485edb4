package suite

import (
	"regexp"
	"slices"
	"strings"
)

var (
	space    = regexp.MustCompile(`[ \t]+`)
	address  = regexp.MustCompile(`127\.0\.0\.1:\d+`)
	uuid     = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`)
	topicID  = regexp.MustCompile(`TopicId: \S+`)
	time13   = regexp.MustCompile(`\b1\d{12}\b`)
	planFile = regexp.MustCompile(`\S*/plan\.csv`)
)

// normalise takes out of an output what differs from run to run: addresses,
// generated ids, times, the order of lines and the width of columns.
func normalise(text string) string {
	for _, r := range []struct {
		what *regexp.Regexp
		by   string
	}{{address, "ADDRESS"}, {uuid, "UUID"}, {topicID, "TopicId: ID"}, {time13, "TIME"}, {planFile, "PLAN"}, {space, " "}} {
		text = r.what.ReplaceAllString(text, r.by)
	}
	lines := strings.Split(text, "\n")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	// Frames of a stack depend on the machine's compiler; some tools catch
	// the end that Tools.java throws, and print it.
	lines = slices.DeleteFunc(lines, func(l string) bool {
		return l == "" || l == "null" || l == "Tools$Ended" || strings.HasPrefix(l, "at ")
	})
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
