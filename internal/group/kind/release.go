package kind

// Release is the leader's state of a group that is about to return to Kafka. Its lanes count as switched off.
type Release struct {
	Closed         bool  // it admits no member and no commit
	RepeatedBefore int64 // [LaneState.Repeated] when the release began
	Returns        bool  // the daemon was its home when the release began; otherwise it is being taken over
	Waits          bool  // the return waits without a time limit
	Blocked        bool  // the return waits for an operator, since it would repeat records of committed transactions
}
