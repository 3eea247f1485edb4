package differential

import (
	"slices"
	"strings"
)

// addingTopics are the sequences of the consumer protocol that give a running group further topics. With a guard member, that takes one
// more epoch (D43), which would shift all that they compare afterwards. One sequence of its own has that difference.
var addingTopics = []string{
	"a known member joins again", "a static member returns changed", "a topic appears and grows", "a topic is dropped while revoking",
	"downgrade by a static member with other topics", "epochs are skipped", "regex and names", "regex changes",
	"regex is not inherited by a classic member", "regex matches internal topics", "regex matches whole names",
	"what does not wait for the interval", "what raises the group epoch",
}

// Suite lists all sequences.
func Suite() []Sequence {
	var out []Sequence
	add := func(s Sequence) adder {
		return func(name, rules string, focus []int16, run func(*Script)) {
			q := s
			q.Name, q.Rules, q.Focus, q.Run = name, strings.Fields(rules), focus, run
			if slices.ContainsFunc(addingTopics, func(title string) bool { return strings.HasPrefix(name, "consumer/"+title+"/") }) {
				q.Profile = Unguarded
			}
			if strings.HasPrefix(name, "streams/an internal topic is created, deleted and created again/") {
				q.Profile = Unguarded // or Kafka may create it again for the guard member, before a member is told that it is missing
			}
			out = append(out, q)
		}
	}
	for _, part := range []func(adder){
		joinSequences, rejoinSequences, staticSequences, syncSequences, heartbeatSequences, leaveSequences,
		commitSequences, fetchSequences, offsetDeleteSequences, adminSequences, findSequences, closeSequences,
		descriptionSequences,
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
	laneSequences(add(Sequence{Profile: Plain, Long: true}))
	consumerSuite(add)
	streamsSuite(add)
	return out
}

// consumerSuite adds the sequences of the consumer protocol.
func consumerSuite(add func(Sequence) adder) {
	plain, long := add(Sequence{Profile: Plain}), add(Sequence{Profile: Plain, Long: true})
	focus := only(keyConsumerHeartbeat, keyConsumerDescribe)
	both := func(a adder) consumerAdder { return inEras(a, focus, 9, 10) }
	for _, part := range []func(consumerAdder){
		beatCheckSequences, beatAnswerSequences, epochSequences, reconcileSequences, assignorSequences, staticConsumerSequences,
		consumerTimerSequences, consumerOffsetSequences, consumerAdminSequences, upgradeSequences, downgradeSequences, mixedTimerSequences,
	} {
		part(both(plain))
	}
	topicChangeSequences(both(long))
	groupConfigSequences(both(long))
	regexSequences(inEras(long, only(keyConsumerHeartbeat), 10))
	offsetVersionSequences(inEras(plain, only(keyOffsetCommit, keyOffsetFetch), eras(1, 10)...))
	classicMemberSequences(inEras(plain, only(keyJoinGroup, keySyncGroup, keyHeartbeat, keyLeaveGroup, keyOffsetCommit), eras(0, 10)...))
	consumerTxnSequences(inVersions(add(Sequence{Profile: Fresh}), 0, 1, 2, 3, 4))
	consumerTxnSequences(inVersions(plain, 5, 6))
	consumerRestartSequences(both(add(Sequence{Profile: Restart, Long: true})))
	defaultSequences(both(add(Sequence{Profile: Slow})))
	oversizeSequences(both(add(Sequence{Profile: Slow})))
	for _, p := range []Profile{Plain, Fresh, Slow, Restart} {
		policySequences(both(add(Sequence{Profile: p, Long: p == Restart})), migrationPolicies[p])
	}
}

// streamsSuite adds the sequences of streams groups.
func streamsSuite(add func(Sequence) adder) {
	plain := add(Sequence{Profile: Plain})
	both := func(a adder) consumerAdder {
		return inStreamsEras(a, only(keyStreamsHeartbeat, keyStreamsDescribe), 9, 10)
	}
	for _, part := range []func(consumerAdder){
		streamsCheckSequences, streamsAnswerSequences, topologySequences, partitionCountSequences, streamsReconcileSequences,
		streamsAssignorSequences, streamsTimerSequences, staticThreadSequences, endpointSequences, streamsOffsetSequences, streamsAdminSequences,
	} {
		part(both(plain))
	}
	streamsTopicSequences(both(add(Sequence{Profile: Plain, Long: true})))
	streamsOffsetVersionSequences(inStreamsEras(plain, only(keyOffsetCommit, keyOffsetFetch), eras(1, 10)...))
	streamsTxnSequences(inVersions(add(Sequence{Profile: Fresh}), 0, 1, 2, 3, 4))
	streamsTxnSequences(inVersions(plain, 5, 6))
	streamsRestartSequences(both(add(Sequence{Profile: Restart, Long: true})))
	streamsDefaultSequences(both(add(Sequence{Profile: Slow})))
}
