package event

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// Add appends a finding and its note, unless the description has that finding already.
func (d *LaneDescription) Add(f lane.Finding) {
	if slices.ContainsFunc(d.Findings, func(have lane.Finding) bool { return have.Same(&f) }) {
		return
	}
	d.Findings = append(d.Findings, f)
	if !slices.Contains(d.Notes, f.Text) {
		d.Notes = append(d.Notes, f.Text)
	}
}

// NoticeOf returns the notice that logs a new finding of a group.
func NoticeOf(f *lane.Finding, group string, generation int32) Notice {
	n := Notice{Kind: LanesWarning, Group: group, Generation: generation, Member: f.Member, Subject: AboutTopic(f.Topic), Value: string(f.Cause), Reason: f.Text}
	switch f.Kind {
	case lane.Withheld:
		n.Kind = LanesWithheld
	case lane.FellBack:
		n.Kind = LanesFellBack
	case lane.Warning:
	}
	return n
}
