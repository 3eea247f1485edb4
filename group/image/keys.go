package image

// Key names one value of the materialised copy.
type Key struct {
	Kind KeyKind
	Name string
}

// KeyKind distinguishes groups, topics, links, homes, scaled applications, and the tables, modes and guards of lanes.
type KeyKind uint8

// The kinds of [Key].
const (
	KindGroup KeyKind = 1
	KindTopic KeyKind = 2
	KindLink  KeyKind = 5

	KindLaneTable  KeyKind = 7 // after the topics, which a table needs when it is restored
	KindLaneSwitch KeyKind = 8
	KindLaneGuard  KeyKind = 9 // after the groups and their modes

	KindHome      KeyKind = 10
	KindScaledApp KeyKind = 11
)
