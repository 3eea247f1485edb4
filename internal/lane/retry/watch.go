package retry

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/probe"
)

// This file tells the progress of other keys. An offset that moves is no proof, since the daemon advances quiet lanes. A commit that
// passes a record is.

// maxCandidates bounds the parts that are watched for a witness.
const maxCandidates = 32

// watch waits for the commit of a part's first pending record.
type watch struct {
	probe.Question
	owner string
	first *lane.Record // nil: not found yet
	quiet bool         // an answer has shown that it had none
}

func watchesOf(positions []probe.Position, gap int64) (watches []watch) {
	for _, at := range positions {
		watches = append(watches, watch{Part: at.Part, From: at.Committed + gap, Most: 1, owner: at.Owner})
	}
	return watches
}

// candidates returns the parts of the members that can get a lane of a partition, those of that partition first.
func candidates(f *Facts, log probe.Log) (parts []probe.Position) {
	owners := make(map[string]bool)
	for _, at := range f.Positions {
		if at.Log == log && at.Owner != "" {
			owners[at.Owner] = true
			parts = append(parts, at)
		}
	}
	for _, at := range f.Positions {
		if at.Log != log && owners[at.Owner] {
			parts = append(parts, at)
		}
	}
	return parts[:min(len(parts), maxCandidates)]
}

func (w *watch) passed(f *Facts) bool {
	return w.first != nil && positionOf(f.Positions, w.Log, w.first.Slot).Committed+f.Gap > w.first.Offset
}

// Questions returns the lookups that the next steps need. It changes nothing.
func (r *Retrier) Questions() (questions []probe.Question) {
	if r.question.Most > 0 && r.answer == nil {
		questions = append(questions, r.question)
	}
	for _, w := range r.watches {
		if w.first == nil {
			questions = append(questions, w.Question)
		}
	}
	return questions
}

// Take takes the result of a question, however old.
func (r *Retrier) Take(a *probe.Answer) {
	if a.Question == r.question {
		r.answer = new(*a)
		r.answer.Next, r.answer.Records = max(a.Next, a.Start), slices.Clone(a.Records)
	}
	for i := range r.watches {
		switch w := &r.watches[i]; {
		case w.first != nil || a.Question != w.Question:
		case len(a.Records) > 0:
			w.first = new(a.Records[0])
		default:
			w.From = max(a.Next, a.Start, w.From)
			w.quiet = w.quiet || w.From >= a.End
		}
	}
}
