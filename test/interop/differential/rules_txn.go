package differential

const passesThrough = "a fact of Kafka's transaction coordinator; it is played with both transaction protocols"

// txnRules cover transactional offset commits. T1 to T7 are the facts about Kafka's markers on which the daemon relies.
var txnRules = []rule{
	{"T1", "a marker is written even where the transaction wrote nothing", passesThrough},
	{"T2", "without __consumer_offsets a transaction completes with no marker", "a Kafka lacks the topic only once"},
	{"T3", "EndTxn is answered before the transaction is complete", passesThrough},
	{"T3a", "Kafka may skip a marker", "needs a partition without a leader; the tests of internal/coordinator/txn play it on a fake Kafka"},
	{"T4", "each group's partition gets a marker", passesThrough},
	{"T5", "epochs in markers", passesThrough},
	{"T6", "a transaction that times out is aborted, and its producer fenced", passesThrough},
	{"T7", "the next transaction waits for the markers", passesThrough},
	{"T8", "unknown topics and partitions are refused first (ACLs: test/interop/acl)", ""},
	{"T9", "empty group id 24, empty transactional id 42", ""},
	{"T10", "wrong producer 49, wrong epoch 47, transaction ending 51", ""},
	{"T11", "group not in the transaction: 48 or 120; from v5 on it is added", ""},
	{"T12", "Kafka verifies only the first commit of a transaction", ""},
	{"T13", "missing group", ""},
	{"T14", "empty group", ""},
	{"T15", "group with members", ""},
	{"T16", "metadata too large: 12 for that partition", ""},
	{"T17", "below v3 a commit has no member", ""},
	{"T18", "require_stable: 88 for staged partitions", ""},
	{"T19", "the commit that was received later wins", ""},
	{"T20", "deletion takes staged offsets too", ""},
	{"T21", "group with lanes, whole and split", "the rules above meet every version"},
}
