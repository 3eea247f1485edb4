package lane

// CausePartitioner means that a topic's keys contradict every standard partitioner, and that no operator has chosen an order.
const CausePartitioner Cause = "partitioner"

// Placement says how the producers of a topic choose its partitions, by a sample of its newest records.
type Placement uint8

// The values of [Placement].
const (
	ByKey     Placement = iota // nothing suggests anything but the standard partitioners
	TooFew                     // neither does anything so far, but further records may
	Chosen                     // the keys contradict every standard partitioner
	Unsampled                  // the records have not been read
)

// ChosenPartitions returns the finding for a topic with the placement [Chosen].
func ChosenPartitions(topic string) Finding {
	return Finding{
		Kind: Withheld, Cause: CausePartitioner, Topic: topic, Restraint: KeepWhole,
		Text: "the keys of topic " + topic + " fit no standard partitioner, so its producer chooses partitions, and the group may need their whole " +
			"order; it gets no lanes there until you name the order that suffices: lanes enable --order-by key, header:NAME or none",
	}
}
