package differential

// streamsRules cover streams groups (KIP-1071). What applications do with the answers is tested in test/interop/streams, ACLs in test/interop/acl.
var streamsRules = []rule{
	{"S0.5", "topology, processes and endpoints survive a restart", ""},

	// S1: being offered.
	{"S1.1", "the feature streams.version", "asked through ApiVersions"},
	{"S1.4", "StreamsGroupTopologyDescriptionUpdate", "the daemon serves it without a plug-in"},
	{"S1.6", "what works, and what is refused", ""},

	// S2 and S3: checks of a request.
	{"S2.1", "order and messages of the heartbeat's checks (not those of ACLs)", ""},
	{"S2.2", "a refused join creates no group; checks of a member that leaves", ""},
	{"S3.1", "the first join stores the topology", ""},
	{"S3.2", "later joins need an equal topology", ""},
	{"S3.3", "topologies that cannot be resolved", ""},
	{"S3.4", "malformed topologies", ""},

	// S4: answers.
	{"S4.1", "fields of an answer", ""},
	{"S4.2", "when an answer has tasks", ""},
	{"S4.3", "the previous epoch, and a known member that joins again", ""},
	{"S4.4", "a lost assignment", ""},

	// S5: numbers of tasks and partitions.
	{"S5.1", "nothing is created while a source topic is missing", ""},
	{"S5.2", "partitions of a repartition topic", ""},
	{"S5.3", "co-partitioned topics", ""},
	{"S5.4", "co-partitioned repartition topics", ""},
	{"S5.5", "co-partitioning is not passed downstream", ""},
	{"S5.6", "tasks and changelogs follow the largest source", ""},
	{"S5.7", "a chain of sub-topologies", ""},
	{"S5.8", "an internal topic of another size", ""},
	{"S5.9", "a source topic grows", ""},
	{"S5.10", "sources of unequal size", ""},

	// S6: internal topics.
	{"S6.1", "missing internal topics are created", ""},
	{"S6.2", "their configs and replication factor", ""},
	{"S6.4", "a creation fails", ""},
	{"S6.5", "an internal topic is deleted", ""},

	// S7: statuses.
	{"S7.1", "stale topology", ""},
	{"S7.2", "missing source topics", ""},
	{"S7.3", "incorrectly partitioned topics", ""},
	{"S7.4", "missing internal topics", ""},
	{"S7.5", "shutdown of the application", ""},
	{"S7.6", "delayed assignment", ""},
	{"S7.7", "missing client tags", ""},
	{"S7.8", "a group that is not ready has no tasks", ""},
	{"S7.10", "a shutdown lasts until the group is empty", ""},

	// S8 and S9: epochs, reconciliation and the assignor.
	{"S8.1", "what raises the group epoch", ""},
	{"S8.2", "initial delay and assignment interval", ""},
	{"S8.3", "only free tasks are assigned", ""},
	{"S8.4", "roles change in place", ""},
	{"S8.5", "a join and a leave with standbys, step by step", ""},
	{"S8.6", "group states", ""},
	{"S8.7", "session and rebalance timeouts", ""},
	{"S8.8", "static members", ""},
	{"S9.2", "copies of a task, and their processes", ""},
	{"S9.3", "every task is assigned", ""},
	{"S9.4", "a task moves to a member without its state", ""},
	{"S9.5", "task offsets", ""},

	// S10: endpoints.
	{"S10.1", "entries of the list of endpoints", ""},
	{"S10.2", "when the list is sent", ""},
	{"S10.3", "the list after a leave", ""},
	{"S10.4", "the list during a handover", ""},

	// S11: offsets and other types of group.
	{"S11.1", "OffsetCommit", ""},
	{"S11.2", "TxnOffsetCommit", ""},
	{"S11.3", "OffsetFetch", ""},
	{"S11.4", "OffsetDelete and DeleteGroups", ""},
	{"S11.5", "empty classic and streams groups are converted", ""},
	{"S11.6", "classic members and streams members refuse each other", ""},
	{"S11.7", "consumer groups and streams groups refuse each other", ""},

	// S12: tools and settings.
	{"S12.1", "errors of StreamsGroupDescribe", ""},
	{"S12.2", "described groups and members", ""},
	{"S12.3", "ListGroups and the other APIs that describe", ""},
	{"S12.6", "group configs", ""},
	{"S12.7", "defaults and bounds", ""},
	{"S12.8", "configs of warm-ups", ""},
}
