package soak

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A story has two records of one key, at the offsets 0 and 2. Its handler takes 10 µs.
type story struct {
	*history
	faults periods
}

const storyKey = "narrow-0-0"

var always = []oracle.Span{{To: open}}

// handle has a pod handle offsets in turn, and commit each if its name says so.
func (s *story) handle(pod string, at int64, offsets ...int64) {
	for _, offset := range offsets {
		at += 20
		s.add(pod, member.Line{Time: at, Event: "record", Topic: narrowTopic, Offset: offset, Key: new(storyKey)}, 10*time.Microsecond)
		if strings.HasPrefix(pod, "commits") {
			s.add(pod, member.Line{Time: at, Event: "committed", Offsets: map[int32]int64{0: offset + 1}}, 0)
		}
	}
}

func TestEvidence(t *testing.T) {
	in := &input{logs: map[partition][]record{}, byValue: map[string]record{}}
	in.add(&kgo.Record{Topic: narrowTopic, Key: []byte(storyKey), Value: []byte("a")})
	in.add(&kgo.Record{Topic: narrowTopic, Key: []byte(storyKey), Value: []byte("b"), Offset: 2})
	for name, test := range map[string]struct {
		play    func(*story)
		broken  oracle.Rule
		missing int
	}{
		"a repeat without a commit": {play: func(s *story) { s.handle("a", 0, 0, 0, 2) }},
		"a lost record":             {play: func(s *story) { s.handle("a", 0, 2) }, broken: oracle.Gap, missing: 1},
		"an aborted record":         {play: func(s *story) { s.handle("a", 0, 0, 1, 2) }, broken: oracle.Foreign},
		"a reversal without an order": {play: func(s *story) {
			s.orders = []orderSpan{{always[0], noOrder}}
			s.handle("a", 0, 2, 0)
		}},
		"a reversal after that order has ended": {broken: oracle.Gap, play: func(s *story) {
			s.orders = []orderSpan{{oracle.Span{To: 50}, noOrder}, {always[0], byInvoice}}
			s.handle("a", 100, 2, 0)
		}},
		"a skipped record": {play: func(s *story) {
			s.skip(record{storyKey, 0})
			s.handle("a", 0, 2)
		}},
		"two members at once": {broken: oracle.Overlap, play: func(s *story) {
			s.handle("a", 0, 0, 2)
			s.handle("b", 5, 0, 2)
		}},
		"a commit that a fault has lost": {broken: lostCommit, play: func(s *story) {
			s.faults.spans = always
			s.handle("commits", 0, 0, 0, 2)
		}},
		"a later owner that begins below a commit": {broken: lostCommit, play: func(s *story) {
			s.faults.spans = always
			s.handle("commits", 0, 0, 2)
			s.add("b", member.Line{Time: 100, Event: "assigned", Partitions: []int32{0}}, 0)
			s.handle("b", 100, 0)
		}},
		"a reset that is followed in part": {missing: 1, play: func(s *story) {
			s.handle("commits", 0, 0, 2)
			s.resets = []reset{{partition: partitionOf(storyKey), at: 100}}
			s.handle("commits", 200, 2)
		}},
		"a parked key": {broken: brokenPark, play: func(s *story) {
			s.parksOf(storyKey).spans = always
			s.handle("a", 0, 0, 2)
		}},
		"a duplicate in the output": {broken: lostCommit, play: func(s *story) {
			s.faults.spans, s.rewinds.spans = always, always
			for _, value := range []string{"a", "b", "b"} {
				s.addOutput(storyKey, value)
			}
		}},
	} {
		s, topics := &story{history: newHistory()}, []string{narrowTopic}
		test.play(s)
		var want []oracle.Rule
		if test.broken != "" {
			want = append(want, test.broken)
		}
		assert.Equal(t, want, slices.Collect(maps.Keys(s.judge(in, topics, &s.faults).violations)), name)
		assert.Len(t, s.missing(in, topics), test.missing, name)
	}
}

func TestEvidenceOfUsage(t *testing.T) {
	for name, test := range map[string]struct {
		quarters [4][]float64
		grows    bool
	}{
		"a warm-up": {quarters: [4][]float64{{10}, {90}, {100}, {100}}},
		"a peak":    {quarters: [4][]float64{{100}, {100}, {100}, {100, 900, 110}}},
		"a leak":    {quarters: [4][]float64{{75}, {125}, {175}, {225}}, grows: true},
	} {
		assert.Equal(t, test.grows, (&usage{quarters: test.quarters}).grows(), name)
	}
}

func TestEvidenceOfDaemons(t *testing.T) {
	const line = "2026-01-01T00:00:00.000Z\tWARN\tkafka\tno broker\t{\"group\": \"g\"}\n"
	warnings := parseWarnings(t, line+line+strings.Replace(line, "WARN", "INFO", 1)+strings.Replace(line, "T00", "T01", 1))
	assert.Len(t, warnings, 3)
	assert.Equal(t, "g", warnings[0].group)
	assert.Equal(t, 2, mostInAMinute(warnings))

	assert.Regexp(t, alerting, `coordinatord_lane_findings{cause="unfetched"} 1`)
	assert.NotRegexp(t, alerting, "coordinatord_lane_findings{cause=\"unfetched\"} 0\ncoordinatord_mirror_delay_seconds 1.234")
}

func TestEvidenceOfBlockedReturns(t *testing.T) {
	const empty, joined = "INFO\tgroups\tgroup empty\t{}", "INFO\tgroups\tmember joined\t{}"
	r := run{faults: periods{spans: []oracle.Span{{From: 10, To: 20}}}}
	blocks := func(events ...testbed.Event) []testbed.Event {
		return r.unexplainedBlocks(append(events, testbed.Event{At: 15, Text: `{"cause": "return_blocked"}`}))
	}
	assert.Empty(t, blocks(testbed.Event{At: 11, Text: empty}, testbed.Event{At: 16, Text: joined}))
	assert.Len(t, blocks(), 1, "the group has members")
	assert.Len(t, blocks(testbed.Event{At: 11, Text: empty}, testbed.Event{At: 12, Text: joined}), 1, "a member is back")
	assert.Len(t, blocks(testbed.Event{At: 9, Text: empty}), 1, "no fault has emptied the group")
}

func TestEvidenceOfABacklog(t *testing.T) {
	faults := &periods{spans: []oracle.Span{{From: 110, To: 150}}}
	replay := backlog{since: 100, takes: 30 * time.Microsecond}
	for at, left := range map[int64]int64{100: 30, 110: 20, 150: 20, 160: 10, 170: 0, 500: 0} {
		assert.Equal(t, left, replay.leftAt(at, faults).Microseconds(), "at %d", at)
	}
	assert.Zero(t, backlog{}.leftAt(500, faults))
}
