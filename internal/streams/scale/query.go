package scale

// OffsetsConfig and the name of an input form a config that is read like [Config], and adds [Status.Offsets].
const OffsetsConfig = Config + ".offsets."

// Query asks for a [Status].
type Query struct {
	Name      string `json:"name"`
	OffsetsOf string `json:"offsets_of,omitempty"` // an input; the offsets of all would not fit into a message
}

// Offset is the committed offset of a task in an input.
type Offset struct {
	Partition   int32  `json:"p"` // virtual
	Offset      int64  `json:"o"`
	LeaderEpoch int32  `json:"e"` // without a mark
	Metadata    string `json:"m,omitempty"`
}
