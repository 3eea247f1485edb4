package lane

// Subscriber is a group that has lanes switched on, whether or not a partition is split. It is never changed.
type Subscriber struct {
	Group  string
	Topics []string // to which its members subscribe
}
