package kind

// Release is the leader's state of a group that is about to return to Kafka. Its lanes count as switched off.
type Release struct {
	Closed         bool  // it admits no member and no commit
	RepeatedBefore int64 // [Reign.Repeated] when the release began
	Reported       bool  // the partitions that were still divided at the end have been counted there
}
