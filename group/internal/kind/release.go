package kind

// Release is the leader's state of a group that is about to return to Kafka. Its lanes count as switched off.
type Release struct {
	Closed         bool  // it admits no member and no commit
	RepeatedBefore int64 // [Reign.Repeated] when the release began
	Unreported     bool  // it has had members, and the lanes that they leave apart have yet to be counted there
}
