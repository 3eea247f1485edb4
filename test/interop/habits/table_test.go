package habits

import (
	"slices"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Patterns for the notes of /v1/lanes.
const (
	noteAssignor     = `their own protocol`
	noteControlGroup = `-coord`
	noteFetchVersion = `(?i)version`
	noteFormat       = `format`
	noteMetadata     = `metadata`
	noteNoCommits    = `commit.*since`
	noteNoRead       = `READ`
	noteNotResuming  = `resume|OffsetFetch`
	noteRewound      = `rew[io]u?nd`
	noteSkipped      = `before the skipped records`
	noteUnfetched    = `fetch`
)

// onePoll bounds the offsets of a response under the feed, for libraries whose last commit may come too late for a rebalance.
const onePoll = 2 * keys

var (
	noMerge = []string{"--no-merge"}
	eager   = kgo.Balancers(kgo.RangeBalancer())
	// threeLibraries are those whose consumers and producers have the same default client id, and a common assignor.
	threeLibraries = mixed(franz(eager), saramaConsumer(sarama.DefaultVersion), librdkafka("plain"))
)

func table() []row {
	rows := slices.Concat(unsafeHabits, startHabits, consumerHabits, logHabits, bystanders, unawareHabits, reportedHabits, vouchedHabits)
	if *long {
		rows = append(rows, row{name: "idle producers outlast the scope", app: threeLibraries, play: idleProducers(outlastScope)})
	}
	return rows
}

// unsafeHabits may cost a group its lanes, or get it a warning.
var unsafeHabits = []row{
	{name: "elects by partition", app: electsByPartition, reason: noteNoCommits},
	{name: "elects by partition in Connect", app: electsByPartition, play: withControlGroup, groupPrefix: "connect-", reason: noteControlGroup + "|" + noteNoCommits},
	{name: "ignores its commits", short: true, app: library{ignoresCommits: true}.run, fromLatest: true, reason: noteNotResuming},
	{name: "stores offsets", short: true, app: storesOffsets, play: thereAndBack, reason: noteNotResuming},
	{name: "stores offsets from its first split on", app: storesOffsetsLater, play: replaysOnce, staysSplit: true, reason: noteRewound, repeatsWith: noteRewound},
	{name: "stores offsets and has flushed at the split", app: librdkafka("sink"), play: flushedAtSplit, reason: noteNotResuming},
	{name: "stores offsets in Connect", short: true, app: storesOffsets, groupPrefix: "connect-", staysSplit: true},
	{name: "stores offsets behind its commits", app: librdkafka("sink"), enable: noMerge, reason: noteNotResuming},
	{name: "seeks to the end once", app: seeksToEndOnce, play: enableUnderBacklog, enablesLate: true, fromLatest: true, reason: noteSkipped},
	{name: "notes progress in metadata", app: notesProgressInMetadata, play: keyRetries, reason: noteMetadata},
	{name: "old Fetch version", app: saramaConsumer(sarama.V0_10_2_0), bed: oldKafka, reason: noteFetchVersion},
	{name: "old message format", app: slowHandler, play: checkOldFormat, bed: oldKafka, prepare: writeOldFormat, reason: noteFormat},
	{name: "own assignor", app: library{assignor: "custom"}.run, reason: noteAssignor},
	{name: "source NAT", app: behindNAT, reason: noteUnfetched},
}

var consumerHabits = []row{
	{name: "commits each poll", app: franz()},
	{name: "pays for each batch", app: kafkajs("batch"), play: largeBacklog, uncommitted: 5 * onePoll},
	{name: "pays for each batch, and grows one by one", app: kafkajs("batch"), play: singleJoins, uncommitted: 5 * onePoll},
	{name: "resets by a negative commit", short: true, app: kafkajs("plain"), play: retentionWhileStopped, uncommitted: onePoll},
	{name: "also reads a quiet topic", short: true, app: librdkafka("three-topics"), play: quietTopic, fromLatest: true},
	{name: "joins a quiet topic", app: librdkafka("three-joined-topics"), play: quietTopic, fromLatest: true, joinsTopics: true},
	{name: "has a long first poll", app: script("kafka-python", "slow_poll.py", "slow"), play: joinsInFirstPoll},
	{name: "pauses its assignment", app: librdkafka("pause"), play: pauseAcrossSplit},
	{name: "is ready at the log end", short: true, app: script("aiokafka", "ready.py", "ready"), play: readiness, uncommitted: onePoll},
	{name: "commits the last processed offset", app: commitsLastProcessed, play: oneByOne, reason: noteNotResuming},
	{name: "commits a map and restarts", short: true, app: commitsAMap, play: restartAfterMerge},
	{name: "commits a map through two splits", app: commitsAMap, play: twoCycles},
	{name: "is rewound by kafkajs", app: hangsInPoll, play: rewindByAdmin},
	{name: "hangs in a revocation", app: hangsInRevocation(kgo.ServerSideBalancer(), kgo.RebalanceTimeout(10*time.Second)), play: hungRevocation},
	{name: "caches metadata", short: true, app: library{}.run},
	{name: "keeps marks across a restore", app: dropsSeenOffsets, play: otherSizeAfter(restoreBackup), partitions: 2, enable: noMerge, staysSplit: true},
	{
		name: "stores offsets across a restore", app: storesOffsets, play: otherSizeAfter(restoreBackup), partitions: 2, enable: noMerge, staysSplit: true,
		// The restored daemon may open a lane again that it has forgotten, and the application resumes that where it had left it.
		reason: noteNotResuming, repeatsWith: `began lane .* which repeats records`,
	},
	{name: "keeps marks across a new data directory", app: dropsSeenOffsets, play: otherSizeAfter(emptyDataDirectory), partitions: 2, enable: noMerge, staysSplit: true},
	{
		name: "six libraries", play: sixMembers, uncommitted: onePoll,
		// sarama leads. kafka-go omits a field of its subscription, of which a Java leader dies on Kafka too:
		// https://github.com/segmentio/kafka-go/issues/1156
		app: mixed(saramaConsumer(sarama.MaxVersion), driver("java-4.4"), driver("kafka-go"), franz(eager), librdkafka("plain"), driver("kafka-python")),
	},
}

// logHabits depend on the offsets that the daemon gives to lanes by itself.
var logHabits = []row{
	{name: "resumes after its commit", app: librdkafka("last-processed"), play: oneByOne, reason: noteNotResuming},
	// If its first member is alone for a moment after the restart, the lanes merge, and the challenge refuses the next split.
	{name: "resumes after its commit in a new topic", app: librdkafka("last-processed"), play: restartAfterFirstKey, staysSplit: true, reason: noteNotResuming},
	{name: "starts at the end of a new topic", app: librdkafka("latest"), play: restartAfterFirstKey},
	{name: "never commits", app: librdkafka("no-commits"), play: restartWithoutCommits},
	{name: "skips aborted records in librdkafka", app: librdkafka("plain"), play: abortedTail},
	{name: "skips aborted records in kafkajs", app: kafkajs("plain"), play: abortedTail, uncommitted: onePoll},
	{name: "stops at deleted records", app: librdkafka("no-reset"), play: deletedRecords, enable: noMerge},
}

// bystanders are producers and other groups on the members' host.
var bystanders = []row{
	{name: "producer of kcat has left", app: driver("kcat"), play: afterKcat},
	{name: "producers of librdkafka", app: librdkafka("plain"), play: besideProducers(librdkafka("produce"))},
	{name: "producers of kafkajs", app: kafkajs("plain"), play: besideProducers(kafkajs("produce")), uncommitted: onePoll},
	{name: "producers of franz-go", short: true, app: franz(), play: besideProducers(franzProducer)},
	{name: "producers of sarama", app: saramaConsumer(sarama.DefaultVersion), play: besideProducers(saramaProducer)},
	{name: "producers start after the split", app: threeLibraries, play: producersAfterSplit},
	{name: "idle producers outlast a restore", app: threeLibraries, play: idleProducers(restoreBackup)},
	{name: "requeues by a producer", short: true, app: librdkafka("requeue"), play: requeue},
	{name: "requeues by its own client", app: requeuesItself, play: requeue},
	{name: "dead letters of Spring", short: true, app: deadLetters(springTopics).run, play: deadLetters(springTopics).play},
	{name: "dead letters by option", app: deadLetters(customTopic).run, play: deadLetters(customTopic).play, enablesLate: true},
	{name: "neighbour without lanes", short: true, app: librdkafka("plain"), play: plainNeighbour, partitions: 3},
	{name: "neighbour before the first split", short: true, app: librdkafka("plain"), play: neighbourFirst},
	{name: "neighbour during growth", app: hangsInPoll, play: growthDuringLongPoll},
	{name: "neighbour during a merge", app: hangsInRevocation(), play: stuckMerge},
	{name: "neighbour during a merge of its lanes", app: hangsInRevocation(), play: stuckMergeOfHalves},
	{name: "neighbour without READ", app: franz(), play: strangers, bed: securedKafka},
}

// reportedHabits are described in public threads of other projects.
var reportedHabits = []row{
	// https://github.com/navikt/common-java-modules/pull/484
	{name: "seeks back at a failure", app: seeksBackAtFailure},
	// https://github.com/BEagle1984/silverback/issues/253
	{name: "restarts at a failure", app: restartsAtFailure},
	// https://github.com/robinhood/faust/issues/401
	{name: "commits across no gap", app: tracksPositions(true), staysSplit: true, reason: noteNoCommits, repeatsWith: noteNoCommits},
	// https://github.com/dpkp/kafka-python/issues/1076
	{name: "commits unchanged offsets", app: tracksPositions(false)},
	// https://github.com/ordermentum/steveo/pull/1054
	{name: "commits the last record of a poll", app: commitsLastOfPoll, uncommitted: onePoll, staysSplit: true},
	// https://github.com/confluentinc/librdkafka/issues/1647
	{name: "commits periodically only", app: commitsPeriodically, uncommitted: commitPeriod},
	// https://github.com/confluentinc/librdkafka/issues/1802
	{name: "drops offsets that it has seen", app: dropsSeenOffsets, play: twoCycles},
	// https://github.com/akka/alpakka-kafka/issues/1333
	{name: "loads state before it fetches", app: loadsStateFirst},
	// https://github.com/confluentinc/confluent-kafka-python/issues/294
	{name: "asks for watermarks at an assignment", app: librdkafka("watermarks")},
	{name: "asks for watermarks with the consumer protocol", app: librdkafka("watermarks-848")},
	// https://github.com/getsentry/snuba/pull/526
	{name: "assigns its committed offsets", app: librdkafka("explicit")},
	// https://github.com/confluentinc/confluent-kafka-dotnet/issues/516
	{name: "flushes at the end of a partition", app: librdkafka("eof")},
	// https://github.com/PostHog/posthog/pull/9432
	{name: "pauses until a record is due", app: kafkajs("delay"), uncommitted: onePoll},
}
