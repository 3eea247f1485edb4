package scale

// OffsetsConfig and the name of an input form a config that is read like [Config], and adds [Status.Offsets].
const OffsetsConfig = Config + ".offsets."

// Query asks for a [Status].
type Query struct {
	Name      string `json:"name"`
	OffsetsOf string `json:"offsets_of,omitempty"` // an input; the offsets of all would not fit into a message
	Versions  bool   `json:"versions,omitempty"`
}

// Offset is the committed offset of a task in an input.
type Offset struct {
	Partition   int32  `json:"p"` // virtual
	Offset      int64  `json:"o"`
	LeaderEpoch int32  `json:"e"` // without a mark
	Metadata    string `json:"m,omitempty"`
}

// Starts has the lowest offset that each levelling task of an input has fetched since the application's last pause. nil: a daemon has
// started since then, and may have forgotten a fetch.
type Starts map[int32]int64

// Lower notes a fetch.
func (s Starts) Lower(task int32, offset int64) {
	if known, ok := s[task]; !ok || offset < known {
		s[task] = offset
	}
}
