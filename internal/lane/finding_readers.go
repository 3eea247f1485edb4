package lane

import "strconv"

// The causes that follow from how members read, and from the log.
const (
	CauseNoOffsetFetch Cause = "no_offset_fetch" // only v0.5.0 and earlier have stored it; it counts as CauseFirstFetch
	CauseFirstFetch    Cause = "first_fetch"     // a member did not begin at the offset that OffsetFetch has for it
	CauseSkip          Cause = "skip"            // a member has passed records at the start of a new lane
	CauseFetchVersion  Cause = "fetch_version"   // a member's Fetch requests are too old for lanes
	CauseFormat        Cause = "format"          // the backlog has a batch that cannot be divided
)

// Indivisible returns the finding of a partition whose backlog has a batch that cannot be divided by key, for a reason. It has no
// restraint, which would apply to all partitions of the topic.
func Indivisible(topic string, partition int32, offset int64, reason string) Finding {
	return Finding{
		Kind: Withheld, Cause: CauseFormat, Topic: topic,
		Text: "partition " + strconv.Itoa(int(partition)) + " of topic " + topic + " cannot be divided at offset " + strconv.FormatInt(offset, 10) +
			": " + reason + "; it is whole until the group has passed such records",
	}
}
