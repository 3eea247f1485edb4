package differential

const regexV1 = "the regex exists from v1 on"

// consumerRules cover groups of the consumer protocol (KIP-848).
var consumerRules = []rule{
	// C1: being offered.
	{"C1.1", "versions and the feature group.version", "asked through ApiVersions"},
	{"C1.2", "35 while the protocol is switched off", "the test brokers have it switched on"},
	{"C1.3", "16 until __consumer_offsets exists", "the daemon's groups do not live in that topic"},

	// C2: checks of a request.
	{"C2.1", "order and messages of the heartbeat's checks (not those of ACLs and of loading)", ""},
	{"C2.2", "a refused heartbeat changes nothing", ""},
	{"C2.3", "who makes the member id", ""},
	{"C2.4", "checks of a member that leaves", ""},

	// C3: answers.
	{"C3.1", "fields of an answer", ""},
	{"C3.2", "when an answer has an assignment", ""},
	{"C3.3", "an assignment is complete", ""},
	{"C3.4", "the previous epoch is accepted after a lost answer", ""},
	{"C3.5", "a short heartbeat does not repeat the assignment", ""},
	{"C3.6", "a known member joins again", ""},

	// C4: epochs and targets.
	{"C4.1", "what raises the group epoch", ""},
	{"C4.2", "what leaves the group epoch alone", ""},
	{"C4.3", "the assignment interval delays the target", ""},
	{"C4.4", "joins within the interval share a target", ""},
	{"C4.5", "group states", ""},
	{"C4.6", "missing, new, grown and deleted topics", ""},

	// C5: reconciliation.
	{"C5.0", "foreign partitions in a heartbeat", ""},
	{"C5.1", "a member revokes in its old epoch", ""},
	{"C5.2", "what ends a revocation", ""},
	{"C5.3", "only free partitions are assigned", ""},
	{"C5.4", "a member that owns nothing skips revocation", ""},
	{"C5.5", "an unsubscribed topic is revoked at once", ""},
	{"C5.6", "a partition returns while it is revoked", ""},
	{"C5.7", "a join and a leave, step by step", ""},
	{"C5.8", "the partitions of a silent member move", ""},

	// C6: timers and static members.
	{"C6.1", "what renews a session", ""},
	{"C6.2", "rebalance timeout", ""},
	{"C6.3", "a static member leaves with epoch -2", ""},
	{"C6.4", "a join with a known instance id", ""},
	{"C6.5", "the replaced member id", ""},
	{"C6.6", "a heartbeat after epoch -2", ""},
	{"C6.7", "members and revocations survive a restart", ""},

	// C7: regex subscriptions.
	{"C7.1", "regex syntax; whole names; internal topics", regexV1},
	{"C7.2", "a regex and names together", regexV1},
	{"C7.3", "when a regex is first resolved", regexV1},
	{"C7.4", "when a regex is resolved again", regexV1},
	{"C7.5", "a regex in the description", regexV1},

	// C8: assignors.
	{"C8.1", "the choice of the assignor", ""},
	{"C8.2", "the assignor range", ""},
	{"C8.3", "the assignor uniform, equal subscriptions", ""},
	{"C8.4", "the assignor uniform, different subscriptions", ""},
	{"C8.5", "racks are stored and shown", ""},

	// C9: offsets.
	{"C9.1", "OffsetCommit of a member", ""},
	{"C9.2", "an older epoch is checked by partition", ""},
	{"C9.3", "commits during a revocation", ""},
	{"C9.4", "commits with a negative epoch", ""},
	{"C9.5", "commits to an empty group", ""},
	{"C9.6", "OffsetFetch of a member", ""},
	{"C9.7", "OffsetDelete and DeleteGroups", ""},
	{"C9.8", "TxnOffsetCommit", ""},

	// C10: tools and settings.
	{"C10.1", "errors of ConsumerGroupDescribe", ""},
	{"C10.2", "described members", ""},
	{"C10.3", "authorized operations", ""},
	{"C10.4", "DescribeGroups and ListGroups", ""},
	{"C10.5", "broker settings", ""},
	{"C10.6", "group configs", ""},

	// C11: classic members and conversions.
	{"C11.1", "an empty classic group is converted", ""},
	{"C11.2", "upgrade with members", ""},
	{"C11.3", "the first target after an upgrade is not delayed", ""},
	{"C11.4", "refused upgrades", ""},
	{"C11.5", "classic members in descriptions", ""},
	{"C11.6", "a static classic member is replaced", ""},
	{"C11.7", "Heartbeat of a classic member", ""},
	{"C11.8", "a classic member's time to join", ""},
	{"C11.9", "JoinGroup is answered at once", ""},
	{"C11.10", "refused JoinGroup", ""},
	{"C11.11", "owned partitions of a classic member", ""},
	{"C11.12", "SyncGroup of a classic member", ""},
	{"C11.13", "commits of a classic member", ""},
	{"C11.14", "LeaveGroup removes members of both protocols", ""},
	{"C11.15", "downgrade with members", ""},
	{"C11.16", "an empty consumer group is converted", ""},
	{"C11.17", "a classic member replaces a static member", ""},
}
