package lane

// The causes of warnings on the way back to whole partitions.
const (
	CauseLaneStalled   Cause = "lane_stalled"   // the faster lanes wait for one that does not advance
	CauseReturnBlocked Cause = "return_blocked" // a return to Kafka would repeat records of committed transactions
)
