package consumerproto

// knownAssignor is an assignor that only divides partitions among consumers.
type knownAssignor struct {
	name        string
	standard    bool // Apache Kafka ships it for the classic protocol
	cooperative bool
	spreads     bool // a group leader that runs it balances the partitions of all topics together
}

var knownAssignors = [...]knownAssignor{
	{name: "range", standard: true},
	{name: "roundrobin", standard: true, spreads: true},
	{name: "sticky", standard: true, spreads: true},
	{name: "cooperative-sticky", standard: true, spreads: true, cooperative: true},
	{name: "uniform"}, // of the consumer protocol
	{name: "RoundRobinAssigner", spreads: true}, // of kafkajs
}

// assignorNamed returns the zero value for an unknown name.
func assignorNamed(name string) knownAssignor {
	for _, a := range &knownAssignors {
		if a.name == name {
			return a
		}
	}
	return knownAssignor{}
}

// IsReplaceable reports whether an assignor only divides partitions among consumers, so that the coordinator may replace it.
func IsReplaceable(assignor string) bool { return assignorNamed(assignor).name != "" }

// IsStandard reports whether Apache Kafka ships an assignor for the classic protocol.
func IsStandard(assignor string) bool { return assignorNamed(assignor).standard }

// IsCooperative reports whether a member keeps its partitions while it joins under this assignor (KIP-429).
func IsCooperative(assignor string) bool { return assignorNamed(assignor).cooperative }

// IsEager reports whether an assignor is a standard one that is never cooperative. Some clients list their former partitions under these.
func IsEager(assignor string) bool { return IsStandard(assignor) && !IsCooperative(assignor) }

// Spreads reports whether a classic assignor is known to balance the partitions of all topics together.
func Spreads(assignor string) bool { return assignorNamed(assignor).spreads }

// StandardAssignors returns the names for which [IsStandard] holds, with Kafka's default first.
func StandardAssignors() (names []string) {
	for _, a := range &knownAssignors {
		if a.standard {
			names = append(names, a.name)
		}
	}
	return names
}
