package differential

import "strings"

// Suite lists all sequences.
func Suite() []Sequence {
	var out []Sequence
	add := func(s Sequence) adder {
		return func(name, rules string, focus []int16, run func(*Script)) {
			q := s
			q.Name, q.Rules, q.Focus, q.Run = name, strings.Fields(rules), focus, run
			out = append(out, q)
		}
	}
	for _, part := range []func(adder){
		joinSequences, rejoinSequences, staticSequences, syncSequences, heartbeatSequences, leaveSequences,
		commitSequences, fetchSequences, offsetDeleteSequences, adminSequences, findSequences, closeSequences,
		hiddenSequences,
		sizeSequences,
	} {
		part(add(Sequence{Profile: Plain}))
	}
	delaySequences(add(Sequence{Profile: Slow}))
	sweepSequences(add(Sequence{Profile: Slow, Long: true}))
	deletionSequences(add(Sequence{Profile: Plain, Long: true}))
	sessionSequences(add(Sequence{Profile: Plain, Long: true}))
	restartSequences(add(Sequence{Profile: Restart, Long: true}))
	emptyNameSequences(add(Sequence{Profile: Plain, Exclusive: "the group without a name"}))
	fresh, plain := add(Sequence{Profile: Fresh}), add(Sequence{Profile: Plain})
	freshSequences(fresh)
	markerSequences(inVersions(fresh, 4))
	markerSequences(inVersions(plain, 5))
	for _, part := range []func(txnAdder){txnRequestSequences, txnMemberSequences, stagedSequences} {
		part(inVersions(fresh, 0, 1, 2, 3, 4))
		part(inVersions(plain, 5, 6))
	}
	stagedExpirySequences(inVersions(add(Sequence{Profile: Slow}), 4))
	return out
}
