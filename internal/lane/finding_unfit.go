package lane

import "strconv"

// These findings need only the description of a group. So they also apply to a group that is still on Kafka.

// ControlGroup returns the name of the group in which the elected task of an Iceberg sink reads its control topic. It returns false for a
// group that is no sink of Kafka Connect.
func ControlGroup(group string) (string, bool) { return group + "-coord", !MergesByDefault(group) }

// Election returns the finding for a group whose [ControlGroup] exists.
func Election(control string) Finding {
	return Finding{
		Kind: Withheld, Cause: CauseElection, Restraint: KeepWhole,
		Text: "the group " + strconv.Quote(control) + " shows a sink, such as Iceberg's, whose tasks elect the holder of the lowest partition; " +
			"with lanes no task would commit; give it a view (coordinatord views create)",
	}
}

// OwnAssignor returns the finding for a group whose protocol the coordinator cannot replace.
func OwnAssignor(protocol string) Finding {
	return Finding{
		Kind: Withheld, Cause: CauseAssignor,
		Text: "its members assign partitions by their own protocol " + strconv.Quote(protocol) +
			", as Kafka Streams does; give such an application a view (coordinatord views create)",
	}
}
